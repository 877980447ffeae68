{{ config(materialized='view') }}
select item, quantity from {{ source('shop', 'orders') }} where quantity > {{ var('least', 0) }}
