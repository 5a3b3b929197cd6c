from os import environ

import dj_database_url

ALLOWED_HOSTS = ["www.example.com"]
SECRET_KEY = environ["SECRET_KEY"]
INSTALLED_APPS = ["mysite"]
ROOT_URLCONF = "mysite.urls"
DATABASES = {"default": dj_database_url.config()}

CELERY_BROKER_URL = environ["REDIS_URL"]
# Keep trying while Redis fails over, however long that takes.
CELERY_BROKER_CONNECTION_MAX_RETRIES = None
CELERY_BEAT_SCHEDULE = {
    "tick": {"task": "mysite.tasks.record_tick", "schedule": 10, "args": [environ["SERVER_NAME"]]},
}

# In production, Django only emails errors by default. This setting makes them appear in `ha-cluster logs`.
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler", "level": "ERROR"}},
    "loggers": {"django": {"handlers": ["console"]}},
}
