from django.db import models


class Tick(models.Model):
    time = models.DateTimeField(auto_now_add=True)
    scheduled_by = models.TextField()
