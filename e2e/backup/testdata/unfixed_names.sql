-- The backup in unfixed_names was taken after this script by the release of commit d92d46a8, which
-- left some names in stored SQL unqualified and some dependencies unrecorded.
CREATE SCHEMA app;
SET search_path = app;
CREATE DOMAIN code AS text;
CREATE TYPE mood AS ENUM ('ok');
CREATE SEQUENCE ids;
CREATE TABLE audit (id int, what text, m mood);
CREATE TABLE named ();
CREATE INDEX ON audit (lower(what::code));
CREATE FUNCTION small(int) RETURNS bool IMMUTABLE RETURN $1 < '9';
CREATE INDEX ON audit (small(id));
CREATE TABLE model (n int CHECK (small(n)));
CREATE TABLE copied (LIKE model INCLUDING ALL);
DROP TABLE model;
CREATE PROCEDURE public.note(t text) SECURITY DEFINER BEGIN ATOMIC INSERT INTO audit VALUES (nextval('ids'), lower(t), 'ok'); END;
CREATE FUNCTION public.notes() RETURNS TABLE (id int, what text, m mood) BEGIN ATOMIC SELECT * FROM audit; END;
CREATE VIEW public.source AS SELECT 'named'::regclass::text AS name;
