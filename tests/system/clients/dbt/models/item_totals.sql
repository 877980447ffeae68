{{ config(materialized='materialized_view') }}
select item, sum(quantity) as total from {{ ref('large_orders') }} group by item
