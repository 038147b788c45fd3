\ir ../release14/changes.sql
