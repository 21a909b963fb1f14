"""Uses both versions of the KV engine through hvac. Arguments: the addresses of the nodes."""

import itertools
import os
import sys

import hvac
from hvac.exceptions import InvalidPath, InvalidRequest

clients = itertools.cycle([hvac.Client(url=url, token=os.environ["VAULT_TOKEN"]) for url in sys.argv[1:]])
SECRET = {"id": 2**53 + 1, "pem": "line 1\r\nline 2\n", "nested": {"list": [1, "ü", None]}}


def v1():
    return next(clients).secrets.kv.v1


def v2():
    return next(clients).secrets.kv.v2


def equal(got, want):
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


def fails(error, function, *args, **options):
    try:
        function(*args, **options)
    except error:
        return
    raise AssertionError(f"{function.__name__} did not raise {error.__name__}")


next(clients).sys.enable_secrets_engine("kv", path="py1", options={"version": "1"})
at = {"path": "shop/db", "mount_point": "py1"}
v1().create_or_update_secret(secret=SECRET, **at)
equal(v1().read_secret(**at)["data"], SECRET)
equal(v1().list_secrets("shop", mount_point="py1")["data"]["keys"], ["db"])
v1().delete_secret(**at)
fails(InvalidPath, v1().read_secret, **at)

next(clients).sys.enable_secrets_engine("kv", path="py2", options={"version": "2"})
at = {"path": "shop/db", "mount_point": "py2"}
v2().configure(max_versions=5, mount_point="py2")
equal(v2().read_configuration(mount_point="py2")["data"]["max_versions"], 5)
equal(v2().create_or_update_secret(secret=SECRET, cas=0, **at)["data"]["version"], 1)
fails(InvalidRequest, v2().create_or_update_secret, secret=SECRET, cas=0, **at)
equal(v2().patch(secret={"user": "shop"}, **at)["data"]["version"], 2)
equal(v2().read_secret_version(**at)["data"]["data"], {**SECRET, "user": "shop"})
equal(v2().read_secret_version(version=1, **at)["data"]["data"], SECRET)
equal(v2().list_secrets("", mount_point="py2")["data"]["keys"], ["shop/"])

v2().delete_latest_version_of_secret(**at)
fails(InvalidPath, v2().read_secret_version, **at)
v2().undelete_secret_versions(versions=[2], **at)
equal(v2().read_secret_version(**at)["data"]["metadata"]["version"], 2)
v2().delete_secret_versions(versions=[2], **at)
v2().destroy_secret_versions(versions=[1], **at)
v2().update_metadata(max_versions=3, **at)
metadata = v2().read_secret_metadata(**at)["data"]
equal(metadata["max_versions"], 3)
equal(metadata["versions"]["1"]["destroyed"], True)
equal(metadata["versions"]["2"]["deletion_time"] != "", True)
v2().delete_metadata_and_all_versions(**at)
fails(InvalidPath, v2().read_secret_metadata, **at)
