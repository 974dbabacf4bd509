"""Evolves a subject of each type with unmodified serializers, against `seedlog registry`. Start it with ./run serializers."""

import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from check import expect
from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from servers import SEEDLOG, WAIT_SECONDS, broker, own_registry

# The fields of two versions, and of one that is incompatible with them.
FIRST, SECOND, INCOMPATIBLE = {"id": "int"}, {"id": "int", "note": "string"}, {"id": "string"}
Fields = dict[str, str]


def avro(registry: SchemaRegistryClient, fields: Fields, order: dict[str, Any]) -> bytes:
    members = [{"name": name, "type": kind} | ({"default": ""} if name == "note" else {}) for name, kind in fields.items()]
    schema = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": members})
    return bytes(AvroSerializer(registry, schema)(order, SerializationContext("avro", "value")))


def json_schema(registry: SchemaRegistryClient, fields: Fields, order: dict[str, Any]) -> bytes:
    properties = {name: {"type": "integer" if kind == "int" else kind} for name, kind in fields.items()}
    schema = json.dumps({"title": "Order", "type": "object", "additionalProperties": False, "properties": properties})
    return bytes(JSONSerializer(schema, registry)(order, SerializationContext("json", "value")))


def message_class(fields: Fields) -> Any:
    """Stands for protoc's output. Each version needs a pool of its own, because all have the same name."""
    file, field = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3"), descriptor_pb2.FieldDescriptorProto
    message = file.message_type.add(name="Order")
    for number, (name, kind) in enumerate(fields.items(), 1):
        message.field.add(name=name, number=number, label=field.LABEL_OPTIONAL, type=field.TYPE_INT32 if kind == "int" else field.TYPE_STRING)
    return message_factory.GetMessageClass(descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString()).message_types_by_name["Order"])


def protobuf(registry: SchemaRegistryClient, fields: Fields, order: dict[str, Any]) -> bytes:
    message = message_class(fields)
    return bytes(ProtobufSerializer(message, registry)(message(**order), SerializationContext("protobuf", "value")))


SERIALIZERS: dict[str, Callable[[SchemaRegistryClient, Fields, dict[str, Any]], bytes]] = {"avro": avro, "json": json_schema, "protobuf": protobuf}


def write(brokers: str, registry: SchemaRegistryClient) -> None:
    producer = Producer({"bootstrap.servers": brokers})
    for topic, serialize in SERIALIZERS.items():
        producer.produce(topic, serialize(registry, FIRST, {"id": 1}))
        producer.produce(topic, serialize(registry, SECOND, {"id": 2, "note": "tea"}))
        status = 200
        try:
            serialize(registry, INCOMPATIBLE, {"id": "x"})
        except SchemaRegistryError as refusal:
            status = refusal.http_status_code
        expect(f"{topic}: an incompatible schema", (status, registry.get_versions(f"{topic}-value")), (409, [1, 2]))
    expect("unsent records", producer.flush(WAIT_SECONDS), 0)


def read(brokers: str, topic: str, count: int, deserialize: Any) -> list[Any]:
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": f"python-{topic}", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    orders = [deserialize(record.value(), SerializationContext(topic, "value")) for record in consumer.consume(count, WAIT_SECONDS)]
    consumer.close()
    return orders


def main() -> None:
    with tempfile.TemporaryDirectory() as work, broker(Path(work)) as brokers, own_registry(Path(work), brokers) as url:
        write(brokers, SchemaRegistryClient({"url": url}))
        subprocess.run(["node", sys.argv[1], brokers, url], check=True, timeout=WAIT_SECONDS)
        subprocess.run([SEEDLOG, "produce", "protobuf", "-q", "-b", brokers, "--schema-registry", url], input=b'{"id":3,"note":"milk"}', check=True)
        registry = SchemaRegistryClient({"url": url})  # without the schemas that the first one has cached
        orders = [{"id": 1}, {"id": 2, "note": "tea"}, {"id": 3, "note": "milk", "gift": True}]
        expect("Avro records", read(brokers, "avro", 3, AvroDeserializer(registry)), orders)
        expect("JSON records", read(brokers, "json", 3, JSONDeserializer(None, schema_registry_client=registry)), orders)
        messages = read(brokers, "protobuf", 3, ProtobufDeserializer(message_class(SECOND), schema_registry_client=registry))
        expect("Protobuf records", [(m.id, m.note) for m in messages], [(1, ""), (2, "tea"), (3, "milk")])


if __name__ == "__main__":
    main()
