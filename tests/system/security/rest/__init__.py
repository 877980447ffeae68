"""The secured REST APIs, and the commands that manage users, ACLs and quotas."""
