-- :days days of a parcel service, from 2020 on. The tables have no options of Fasti's.
CREATE FUNCTION minute(n int) RETURNS timestamptz LANGUAGE sql IMMUTABLE AS 'SELECT to_timestamp(1577836800 + 60 * n)';

-- The vans from 1,000 on were sold after the first month.
CREATE TABLE positions (seen timestamptz NOT NULL, van uuid NOT NULL, speed float8);
CREATE INDEX ON positions (van, seen DESC);
INSERT INTO positions SELECT minute(n / 2), md5('van' || n % CASE WHEN n < 86400 THEN 1100 ELSE 1000 END)::uuid, n % 131
FROM generate_series(0, :days * 2880 - 1) n;

CREATE TABLE lockers (locker int, counted timestamptz, parcels int NOT NULL, PRIMARY KEY (locker, counted));
INSERT INTO lockers SELECT n % 2880, minute(n / 2), n % 47 FROM generate_series(0, :days * 2880 - 1) n;

CREATE TABLE scans (scanned timestamptz NOT NULL, depot text NOT NULL, parcel uuid, scanner inet, damaged boolean, label jsonb);
CREATE INDEX ON scans (depot, scanned);
CREATE INDEX ON scans (parcel);
CREATE INDEX ON scans (scanner);
CREATE INDEX ON scans (scanned) WHERE damaged;
CREATE INDEX ON scans USING gin (label);
INSERT INTO scans SELECT minute(n), 'depot ' || n % 17, md5('parcel' || n / 3)::uuid, inet '172.16.0.0' + n, n % 1499 = 0, jsonb_build_object('invoice', n / 3)
FROM generate_series(0, :days * 1440 - 1) n;

CREATE TABLE payments (paid timestamptz NOT NULL, receipt bigint NOT NULL UNIQUE, customer int NOT NULL, cents int);
CREATE INDEX ON payments (customer, paid);
INSERT INTO payments SELECT minute(2 * n), n, n % 20000, n % 9973 FROM generate_series(0, :days * 720 - 1) n;
