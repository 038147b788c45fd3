-- Statements that run after everything.sql. Add one for each new kind of object or property.
COMMENT ON VIEW spending IS 'by customer';
