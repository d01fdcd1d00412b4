"""What a cloud's operator sets up: the catalog, hosts, flavors and public networks."""
import json
import subprocess
import sys
import time
import urllib.request

KEYSTONE = "http://127.0.0.1:5000/v3"
SERVICES = {
    "image": "http://127.0.0.1:9292",
    "placement": "http://127.0.0.1:8778",
    "compute": "http://127.0.0.1:8774/v2.1",
    "network": "http://127.0.0.1:9696",
    "load-balancer": "http://127.0.0.1:9876",
    "volumev3": "http://127.0.0.1:8776/v3/%(project_id)s",
}
NOVA, NEUTRON = SERVICES["compute"], SERVICES["network"] + "/v2.0"


def send(token, url, body=None, method=None):
    headers = {"Content-Type": "application/json", "X-Auth-Token": token}
    return urllib.request.urlopen(urllib.request.Request(url, body and json.dumps(body).encode(), headers, method=method))


def login(name):
    domain = {"id": "default"}
    identity = {"methods": ["password"], "password": {"user": {"name": name, "domain": domain, "password": "ichor"}}}
    answer = send("", KEYSTONE + "/auth/tokens", {"auth": {"identity": identity, "scope": {"project": {"name": name, "domain": domain}}}})
    return answer.headers["X-Subject-Token"], json.load(answer)["token"]


admin, about = login("admin")


def make(url, kind, /, **fields):
    return json.load(send(admin, url, {kind: fields}))[kind]


def catalog():
    make(KEYSTONE + "/roles", "role", name="load-balancer_member")
    role = make(KEYSTONE + "/roles", "role", name="service")
    send(admin, f"{KEYSTONE}/projects/{about['project']['id']}/users/{about['user']['id']}/roles/{role['id']}", method="PUT")
    for kind, url in SERVICES.items():
        service = make(KEYSTONE + "/services", "service", type=kind, name={"volumev3": "cinderv3"}.get(kind, kind))
        for interface in "public", "internal":
            make(KEYSTONE + "/endpoints", "endpoint", service_id=service["id"], interface=interface, url=url, region_id="one")


def hosts(count):
    while len(json.load(send(admin, SERVICES["placement"] + "/resource_providers"))["resource_providers"]) < int(count):
        time.sleep(1)
    if len(json.load(send(admin, NOVA + "/os-hypervisors"))["hypervisors"]) < int(count):
        subprocess.run(["nova-manage", "cell_v2", "discover_hosts"], check=True, stderr=subprocess.DEVNULL)


def backends():
    # Cinder's scheduler can miss the first report of a backend, and fails each volume until the next one.
    while not json.load(send(admin, SERVICES["volumev3"] % {"project_id": about["project"]["id"]} + "/scheduler-stats/get_pools"))["pools"]:
        time.sleep(1)


def offers():
    sizes = {"small": (2, 4, 20), "medium": (4, 8, 100), "large": (8, 16, 200), "diskless": (2, 4, 0), "diskless-large": (4, 8, 0),
             "huge": (2000, 4, 20), "sold-out": (4, 8, 100)}
    flavors = {name: make(NOVA + "/flavors", "flavor", name=name, vcpus=vcpus, ram=gib * 1024, disk=disk)["id"] for name, (vcpus, gib, disk) in sizes.items()}
    send(admin, f"{NOVA}/flavors/{flavors['sold-out']}/os-extra_specs", {"extra_specs": {"trait:HW_CPU_X86_AVX512F": "required"}})

    # The policies of all projects count for the admin's.
    send(admin, f"{NEUTRON}/quotas/{about['project']['id']}", {"quota": {"rbac_policy": -1}}, "PUT")
    # The addresses are on loopback, so that simulated nodes can listen on them. Neutron allows that only without DHCP.
    for name, cidr in ("public", "127.64.0.0/16"), ("shared", "127.65.0.0/16"), ("shared-external", "127.66.0.0/16"):
        network = make(NEUTRON + "/networks", "network", name=name, **{"provider:network_type": "flat", "provider:physical_network": name})["id"]
        make(NEUTRON + "/subnets", "subnet", network_id=network, name=name, cidr=cidr, ip_version=4, enable_dhcp=False)
        # Projects get access one by one. A network is external for as long as one of them has this policy.
        if name != "shared":
            make(NEUTRON + "/rbac-policies", "rbac_policy", object_type="network", object_id=network, action="access_as_external",
                 target_tenant=about["project"]["id"])


globals()[sys.argv[1]](*sys.argv[2:])
