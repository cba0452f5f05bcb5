"""ddbnode top, the dashboard's view of it, and DDL that waits for its lock."""
