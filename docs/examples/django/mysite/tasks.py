from celery import shared_task

from mysite.models import Tick


@shared_task
def record_tick(scheduled_by):
    Tick.objects.create(scheduled_by=scheduled_by)
