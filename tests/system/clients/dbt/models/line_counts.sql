{{ config(materialized='view') }}
select item, count(*) as lines from {{ ref('large_orders') }} group by item
