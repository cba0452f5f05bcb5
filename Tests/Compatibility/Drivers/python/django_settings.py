"""Settings for Django's own tests: MariaDB on $DDB_PORT."""
import os

DATABASES = {
    alias: {
        "ENGINE": "django.db.backends.mysql",
        "HOST": "127.0.0.1",
        "PORT": os.environ["DDB_PORT"],
        "USER": os.environ["DDB_USER"],
        "PASSWORD": os.environ["DDB_PASSWORD"],
        "NAME": alias,
        "TEST": {"CHARSET": "utf8mb4"},
    }
    for alias in ("default", "other")
}
SECRET_KEY = "of tests alone"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
