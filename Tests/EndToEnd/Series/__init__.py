"""Upgrades from MariaDB 10.11, which is installed, to 11.8, which is in the Debian 13 root."""
