"""Serializes records with confluent-kafka-python, and says which JSON each must become."""

import importlib
import json
import math
import subprocess
import sys
import sysconfig
from dataclasses import dataclass
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import json_format

SCHEMAS = Path(__file__).resolve().parent / "schemas"
TEXT = '<b id="injected">Zürich</b>\n'


@dataclass
class Sample:
    name: str
    type: str
    data: bytes
    expected: Any


def serialize(name: str, schema_type: str, serializer: Any, value: Any, expected: Any) -> Sample:
    """The name selects the subject."""
    return Sample(name, schema_type, serializer(value, SerializationContext(name, "value")), expected)


def avro(registry: SchemaRegistryClient) -> list[Sample]:
    registry.register_schema("address", Schema((SCHEMAS / "address.avsc").read_text(), "AVRO"))
    schema = Schema((SCHEMAS / "order.avsc").read_text(), "AVRO", [SchemaReference("shop.Address", "address", 1)])
    uuid = "123e4567-e89b-12d3-a456-426614174000"
    fields: dict[str, tuple[Any, Any]] = {  # what is written, and what must be shown
        "id": (2**63 - 1, 9223372036854775807),
        "note": (TEXT, TEXT),
        "to": ({"city": "Oslo"}, {"city": "Oslo"}),
        "from": ({"city": "Rome"}, {"city": "Rome"}),
        "state": ("PAID", "PAID"),
        "weights": ([1.5, math.nan, -math.inf], [1.5, "NaN", "-Infinity"]),
        "stock": ({"a": -1, "b": 2}, {"a": -1, "b": 2}),
        "gift": (True, True),
        "ratio": (0.1, 0.1),
        "token": (b"\x00\xff", "AP8="),
        "hash": (b"hi", "aGk="),
        "total": (Decimal("-12.34"), -12.34),
        "placed": (datetime(2024, 2, 29, 12, 30, 1, 250000, UTC), "2024-02-29T12:30:01.25Z"),
        "local": (datetime.fromisoformat("2024-02-29T12:30:01.000007"), "2024-02-29T12:30:01.000007"),
        "day": (date(1969, 12, 31), "1969-12-31"),
        "cutoff": (time(23, 59, 1, 5000), "23:59:01.005"),
        "uuid": (UUID(uuid), uuid),
        "next": (None, None),
    }
    written, shown = ({name: pair[side] for name, pair in fields.items()} for side in (0, 1))
    return [
        serialize("avro-string", "AVRO", AvroSerializer(registry, '"string"'), "order-1", "order-1"),
        serialize("avro-order", "AVRO", AvroSerializer(registry, schema), written | {"next": written}, shown | {"next": shown}),
    ]


def protobuf(registry: SchemaRegistryClient, work: Path) -> list[Sample]:
    includes = [f"-I{SCHEMAS}", f"-I{sysconfig.get_path('purelib')}"]
    subprocess.run([sys.executable, "-m", "grpc_tools.protoc", *includes, f"--python_out={work}", "customer.proto", "order.proto"], check=True)
    sys.path.append(str(work))
    shop = importlib.import_module("order_pb2")
    order = {
        "customer": {"full_name": TEXT},
        "lines": [{"sku": "a", "sizes": [-1, 300]}, {}],
        "stock": {"a": 1},
        "state": "PAID",
        "placed_at": "2024-02-29T12:30:01.250Z",
        "ttl": "90s",
        "note": "",
        "extra": {"tags": ["x", None, 1.5]},
        "detail": {"@type": "type.googleapis.com/shop.Customer", "full_name": "Ada"},
        "total": {"currency_code": "EUR", "units": "12"},
        "discount": 0,
        "token": "AP8=",
    }
    messages = {
        "protobuf-first": shop.OrderKey(id=2**63 - 1),
        "protobuf-order": json_format.ParseDict(order, shop.Order()),
        "protobuf-empty": shop.Order(),
        "protobuf-nested": shop.Order.Line(sku="b"),
        "protobuf-after-map": shop.Refund.Reason(text="late"),
    }
    text = Schema((SCHEMAS / "order.proto").read_text(), "PROTOBUF", [SchemaReference("customer.proto", "customer.proto", 1)])
    samples = []
    for name, message in messages.items():
        shown = json_format.MessageToDict(message, preserving_proto_field_name=True)
        # From a serializer's descriptor, Karapace makes a schema in which a map is a list of entries.
        listed = shown | {"stock": [{"key": "a", "value": 1}]} if "stock" in shown else shown
        samples.append(serialize(name, "PROTOBUF", ProtobufSerializer(type(message), registry), message, listed))
        # The same record with the ID of the schema's own text, which is how a build pipeline registers it.
        header = b"\0" + registry.register_schema("order-text", text).to_bytes(4)
        samples.append(Sample(f"{name}-text", "PROTOBUF", header + samples[-1].data[5:], shown))
    return samples


def json_schema(registry: SchemaRegistryClient) -> list[Sample]:
    schema = {"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}}}
    order = {"id": 2**70, "note": TEXT}
    return [serialize("json-order", "JSON", JSONSerializer(json.dumps(schema), registry), order, order)]


def all_samples(registry: SchemaRegistryClient, work: Path) -> list[Sample]:
    return avro(registry) + protobuf(registry, work) + json_schema(registry)
