-- clients that return to a meter
select visits, count(*) from (select client, device, count(*) as visits from readings group by client, device) as v group by visits order
by visits;

-- daily clients beside totals
select ts::date, count(distinct client), count(*), sum(watts)::bigint from readings group by 1 order by 1;

-- daily energy with counter resets
with d as (select ts, energy, lag(energy) over (partition by device order by ts) as earlier from readings) select ts::date, sum(case when
energy >= earlier then energy - earlier else energy end)::bigint from d where earlier is not null group by 1 order by 1;

-- daily latency percentiles
select ts::date, count(*), percentile_disc(0.5) within group (order by latency), percentile_disc(0.95) within group (order by latency),
percentile_disc(0.99) within group (order by latency) from readings group by 1 order by 1;

-- highest hourly medians
select device, date_trunc('hour', ts) as bucket, floor(percentile_cont(0.5) within group (order by celsius) * 1000)::bigint as millidegrees
from readings where celsius is not null group by 1, 2 order by 3 desc, 1, 2 limit 10;

-- late acknowledgements by gateway
select a.gateway, count(*), count(*) filter (where a.ts > r.ts + interval '10 minutes'), max(r.latency) from readings as r join acks as a
on a.msg = r.msg group by a.gateway order by a.gateway;

-- latency deciles
select decile, min(latency), max(latency), sum(watts)::bigint from (select latency, watts, ntile(10) over (order by latency, msg) as decile
from readings) as r group by decile order by decile;

-- longest faults
with flips as (select device, ts, state, case when state = lag(state) over (partition by device order by ts) then 0 else 1 end as flip from
readings), spells as (select device, ts, state, sum(flip) over (partition by device order by ts) as spell from flips) select device,
min(ts) as began, count(*) as n from spells where state = 'fault' group by device, spell order by n desc, device, began limit 10;

-- meters that fell silent most often
select device, count(*) as gaps from (select device, ts - lag(ts) over (partition by device order by ts) as pause from readings) as r where
pause > interval '20 minutes' group by device order by gaps desc, device limit 10;

-- one hour of a view of changes
select count(*), sum(abs(delta))::bigint from (select ts, watts - lag(watts) over (partition by device order by ts) as delta from readings)
as v where ts >= timestamp '2025-03-10 09:00:00' and ts < timestamp '2025-03-10 10:00:00';

-- spikes above the moving average
select state, count(*) from (select state, celsius, avg(celsius) over (partition by device order by ts rows between 12 preceding and 1
preceding) as usual from readings) as r where celsius > usual + 10 group by state order by state;

-- three slowest readings of each meter
select place, min(latency), max(latency), sum(watts)::bigint from (select latency, watts, row_number() over (partition by device order by
latency desc, ts) as place from readings) as r where place <= 3 group by place order by place;
