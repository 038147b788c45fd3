-- The backup in namesakes was taken after this script by the release of commit d92d46a8, which stored
-- the targets of writes and the literals of these bodies as they are written.
CREATE ROLE own;
CREATE ROLE u;
CREATE SCHEMA a;
CREATE SCHEMA api;
CREATE SCHEMA u AUTHORIZATION u;
GRANT CREATE ON SCHEMA public TO u;
CREATE TABLE a.sec (n int);
ALTER TABLE a.sec OWNER TO own;
CREATE TABLE a.gone (n int);
CREATE TABLE a.log (n int);
CREATE TABLE log (n int);
CREATE PROCEDURE plain() BEGIN ATOMIC INSERT INTO log VALUES (2); END;
CREATE PROCEDURE copies() BEGIN ATOMIC INSERT INTO log SELECT n FROM a.log; END;

ALTER DATABASE fasti SET TimeZone = 'Asia/Tokyo';
ALTER DATABASE fasti SET DateStyle = 'ISO, European';
ALTER ROLE own SET TimeZone = 'America/New_York';
CREATE FUNCTION by_database() RETURNS timestamptz RETURN '01/02/2024'::timestamptz;
CREATE FUNCTION by_owner() RETURNS timestamptz RETURN '01/02/2024'::timestamptz;
ALTER FUNCTION by_owner OWNER TO own;
CREATE FUNCTION by_function() RETURNS timestamptz SET TimeZone = 2 SET DateStyle = 'US' RETURN '01/02/2024'::timestamptz;

SET search_path = a;
CREATE PROCEDURE public.sd() SECURITY DEFINER BEGIN ATOMIC INSERT INTO sec VALUES (1); END;
CREATE PROCEDURE public.orphan() SECURITY DEFINER BEGIN ATOMIC INSERT INTO gone VALUES (1); END;
DROP TABLE gone;
CREATE PROCEDURE api.w() BEGIN ATOMIC INSERT INTO log VALUES (1); END;
CREATE PROCEDURE api.declared() SET search_path = a BEGIN ATOMIC INSERT INTO log VALUES (3); END;
CREATE PROCEDURE api.reads() BEGIN ATOMIC INSERT INTO log SELECT max(n) + 1 FROM log; END;
