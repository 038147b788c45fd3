\ir ../release14/data.sql
