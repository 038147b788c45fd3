-- These changes follow the first backup, and lie on top of packed rows.
UPDATE customers SET email = 'changed' WHERE id = 2;
UPDATE readings SET usage = -1 WHERE host = 'h1' AND at < '2024-01-02';
DELETE FROM events WHERE note = 'n3' AND at >= '2024-01-03';
INSERT INTO events VALUES ('2024-01-01 12:01', 9, 'late');
DELETE FROM messages WHERE id % 3 = 0;
UPDATE messages SET at = '2100-01-01 00:00Z', topic = 'leased' WHERE id % 3 = 1;
ALTER TABLE events ADD COLUMN weight int DEFAULT 7;
