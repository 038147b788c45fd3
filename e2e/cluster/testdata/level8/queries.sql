SELECT fasti.balance_shards();
SELECT count(*), sum(visits) FROM person;
SELECT id, visits FROM person WHERE mail = 'm14';
SELECT count(*), sum(usage) FROM cpu;
