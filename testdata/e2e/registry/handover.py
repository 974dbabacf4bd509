"""Hands the topic _schemas from Karapace to `seedlog registry` and back. Start it with ./run karapace."""

import json
import tempfile
import time
from pathlib import Path
from typing import Any

from check import expect
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.error import SchemaRegistryError
from samples import all_samples
from servers import PASSWORD, USER, WAIT_SECONDS, broker, karapace, own_registry


def connect(url: str, certificate: Path | None = None) -> SchemaRegistryClient:
    """Each client has a cache, so each step gets a new one."""
    login = {"basic.auth.user.info": f"{USER}:{PASSWORD}", "ssl.ca.location": str(certificate)} if certificate else {}
    return SchemaRegistryClient({"url": url, "max.retries": 0} | login)


def history(registry: SchemaRegistryClient) -> dict[tuple[str, int], tuple[int, str, Any]]:
    """Returns the ID and the type of each version, and its text if that is JSON. The registries print Protobuf differently."""
    found = {}
    for subject in registry.get_subjects():
        for number in registry.get_versions(subject):
            version = registry.get_version(subject, number)
            kind = version.schema.schema_type or "AVRO"
            found[subject, number] = version.schema_id, kind, None if kind == "PROTOBUF" else json.loads(version.schema.schema_str)
    return found


def fixed(size: int) -> Schema:
    return Schema(json.dumps({"type": "fixed", "name": "f", "size": size}), "AVRO")


def change(registry: SchemaRegistryClient, name: str, size: int) -> int:
    """Makes each kind of record, and returns the highest ID that is still in use."""
    registry.set_compatibility(f"{name}-kept", "NONE")
    registry.register_schema(f"{name}-purged", fixed(size))
    registry.delete_subject(f"{name}-purged")
    registry.delete_subject(f"{name}-purged", permanent=True)
    registry.register_schema(f"{name}-deleted", fixed(size + 1))
    registry.delete_subject(f"{name}-deleted")
    ids = [int(registry.register_schema(f"{name}-kept", fixed(size + i))) for i in (2, 3, 4)]
    registry.delete_version(f"{name}-kept", 2)
    return ids[-1]


def refusal_of_a_write(url: str) -> str:
    try:
        connect(url).register_schema("first", fixed(1))
    except SchemaRegistryError as error:
        return str(error.error_message)
    return ""


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, broker(work := Path(directory)) as brokers:
        with karapace(work, brokers) as theirs:
            samples = all_samples(connect(*theirs), work)
            highest, before = change(connect(*theirs), "karapace", 10), history(connect(*theirs))
            with own_registry(work, brokers) as url:
                expect("Seedlog reads Karapace's topic", history(connect(url)), before)
                expect("a write beside Karapace", "another registry still runs" in refusal_of_a_write(url), True)
        with own_registry(work, brokers) as url:
            for _ in range(WAIT_SECONDS):  # a stopped Karapace stays in its group until its session expires
                if not refusal_of_a_write(url):
                    break
                time.sleep(1)
            expect("new IDs", change(connect(url), "seedlog", 20), highest + 6)
            # Karapace rewrites or moves the maps of order.proto, which therefore gets a new version. customer.proto has none.
            changed = {old.name for old, new in zip(samples, all_samples(connect(url), work), strict=True) if old.data[:5] != new.data[:5]}
            expect("the serializers' IDs", {name for name in changed if not name.startswith("protobuf")}, set())
            expect("the versions of customer.proto", connect(url).get_versions("customer.proto"), [1])
            connect(url).register_schema("seedlog-protobuf", Schema('syntax = "proto3"; message M { map<string, int32> m = 1; }', "PROTOBUF"))
            after = history(connect(url))
        with karapace(work, brokers) as theirs:
            expect("Karapace reads Seedlog's topic", history(connect(*theirs)), after)
            expect("Karapace's next ID", connect(*theirs).register_schema("seedlog-kept", fixed(30)), max(entry[0] for entry in after.values()) + 1)


if __name__ == "__main__":
    main()
