"""A thin client of the OpenStack APIs for the lab's own use, on keystoneauth."""

from keystoneauth1 import adapter, session
from keystoneauth1.identity import v3

from .. import settings


class Api:
    """One service, as one of the lab's accounts in its own project."""

    def __init__(self, service_type: str, account: str, password: str, suffix: str = ""):
        auth = v3.Password(auth_url=settings.KEYSTONE_URL, username=account, password=password, project_name=account,
                           user_domain_name="Default", project_domain_name="Default")
        self._adapter = adapter.Adapter(session.Session(auth), service_type=service_type, interface="public",
                                        connect_retries=5)
        self._suffix = suffix

    def call(self, method: str, path: str, **request):
        """JSON of the answer; raises keystoneauth1's HttpError with the service's own words."""
        answer = self._adapter.request(self._suffix + path, method, **request)
        return answer.json() if answer.content else {}

    def list_all(self, path: str, key: str, **filters: str) -> list[dict]:
        """Lists a collection, following Nova's and Neutron's pagination."""
        page = self.call("GET", path, params=filters)
        items = page[key]
        if items and any(link["rel"] == "next" for link in page.get(f"{key}_links", [])):
            return items + self.list_all(path, key, **{**filters, "marker": items[-1]["id"]})
        return items

    def find(self, path: str, key: str, name: str, **filters):
        """The one resource with this name, or None."""
        found = self.list_all(path, key, name=name, **filters)
        return next((item for item in found if item["name"] == name), None)

    def ensure(self, path: str, kind: str, name: str, **body):
        """The resource `name`, created with `body` when it isn't there."""
        return (self.find(path, f"{kind}s", name)
                or self.call("POST", path, json={kind: {"name": name, **body}})[kind])
