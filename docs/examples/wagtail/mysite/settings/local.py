"""Settings for the cluster. The production.py that `wagtail start` generates imports this file."""

from os import environ

ALLOWED_HOSTS = ["www.example.com"]
WAGTAILADMIN_BASE_URL = "https://www.example.com"
SECRET_KEY = environ["SECRET_KEY"]
SESSION_COOKIE_SECURE = CSRF_COOKIE_SECURE = True

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.mysql",
        **{key: environ[f"DATABASE_{key}"] for key in ("HOST", "PORT", "NAME", "USER", "PASSWORD")},
    }
}

# In production, Django only emails errors by default. This setting makes them appear in `ha-cluster logs`.
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
    "loggers": {"django.request": {"level": "ERROR"}},
}
