from django.http import JsonResponse
from django.urls import path

from mysite.models import Tick


def list_ticks(request):
    return JsonResponse({"ticks": list(Tick.objects.order_by("-id").values("time", "scheduled_by")[:100])})


urlpatterns = [path("", list_ticks)]
