CREATE TABLE prometheus.state (
  id integer PRIMARY KEY CHECK (id = 1),
  version integer NOT NULL,
  generation bigint NOT NULL,
  writer bigint NOT NULL
);
CREATE TABLE prometheus.totals (
  id integer PRIMARY KEY CHECK (id = 1),
  last_series_id bigint NOT NULL,
  series bigint NOT NULL,
  max_series bigint NOT NULL
);
CREATE TABLE prometheus.series (
  id bigint PRIMARY KEY,
  hash integer NOT NULL,
  labels jsonb NOT NULL,
  sweep bigint
) WITH (partitions = 1);
CREATE INDEX ON prometheus.series (hash);
CREATE INDEX ON prometheus.series USING gin (labels jsonb_path_ops);
CREATE TABLE prometheus.samples (
  series_id bigint NOT NULL,
  "time" timestamptz NOT NULL,
  value float8
) WITH (time_column = 'time', order_by = 'series_id, time');
CREATE TABLE prometheus.metadata (
  metric text PRIMARY KEY,
  type text NOT NULL,
  help text NOT NULL,
  unit text NOT NULL
);

CREATE FUNCTION prometheus.series_changed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  -- A sweep deletes only series that no node has cached, and counts them itself.
  IF pg_catalog.current_setting('prometheus.sweeping', true) = 'on' THEN
    RETURN NULL;
  END IF;
  UPDATE prometheus.state SET generation = generation + 1;
  UPDATE prometheus.totals SET series = (SELECT pg_catalog.count(*) FROM prometheus.series);
  RETURN NULL;
END
$$;
CREATE TRIGGER series_changed AFTER UPDATE OF id, hash, labels OR DELETE OR TRUNCATE ON prometheus.series
  FOR EACH STATEMENT EXECUTE FUNCTION prometheus.series_changed();

INSERT INTO prometheus.state VALUES (1, 1, 0, 0);
INSERT INTO prometheus.totals VALUES (1, 0, 0, 5000000);
