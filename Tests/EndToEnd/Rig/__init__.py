"""The scenarios of the production rig. Each takes a rig with a healthy cluster and gateway, and leaves it so."""
