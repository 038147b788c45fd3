-- Statements that run after everything.sql. Add one for each new kind of object or property.
COMMENT ON VIEW spending IS 'by customer';
CREATE TABLE audited (id int PRIMARY KEY, version int);
CREATE FUNCTION count_version() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.version := coalesce(OLD.version, 0) + 1; RETURN NEW; END $$;
CREATE TRIGGER count_version BEFORE INSERT OR UPDATE OF id ON audited FOR EACH ROW WHEN (NEW.id > 0) EXECUTE FUNCTION count_version('a');
INSERT INTO audited VALUES (1);
CREATE TABLE tagged (id int, tags text[]);
INSERT INTO tagged VALUES (1, '{x,y}');
CREATE INDEX ON tagged USING gin (tags);
ALTER TABLE tagged ENABLE ROW LEVEL SECURITY;
CREATE POLICY few ON tagged USING (id < (SELECT count(*) FROM spending));
CREATE DOMAIN quantity AS int DEFAULT 1 CHECK (VALUE > 0);
CREATE TYPE line_item AS (n quantity, mood shop.mood);
CREATE TABLE baskets (n quantity, items line_item[], audit audited);
INSERT INTO baskets (items, audit) VALUES ('{"(2,glad)"}', (1, 1));
