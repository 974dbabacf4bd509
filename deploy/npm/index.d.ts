/// <reference lib="esnext.disposable" />

/** Starts a cluster in memory. End it with `await cluster.stop()`, which also checks the expectations. */
export function start(options?: Options): Promise<Cluster>;

/** Runs a test with a new cluster, and stops the cluster. If the test throws, it prints the faults and the brokers' errors. */
export function withCluster<T>(options: Options, test: (cluster: Cluster) => T | Promise<T>): Promise<T>;

/** Returns the path of the seedlog binary: `$SEEDLOG_BINARY`, or else the one in this platform's package. */
export function binaryPath(): string;

/** The cluster refused a call, or its process has ended or hangs. */
export class SeedlogError extends Error {}

export type Settings = Record<string, string | number | boolean>;

export interface Options {
  /** 1, which is the default, or 3. */
  nodes?: number;
  /** Broker settings, by Kafka's names. */
  settings?: Settings;
  /** Files for `seedlog apply`. */
  apply?: string | URL | (string | URL)[];
  schemaRegistry?: boolean;
  /** The memory limit in MiB, at which the nodes refuse records. */
  memoryMb?: number;
  /** The cluster is killed if its start or a call takes longer. The default is three minutes. */
  timeoutMs?: number;
  /** The first node's port, which the other ports follow. By default, the ports are free ones. */
  port?: number;
  /** The default is 1. */
  firstNodeId?: number;
  /** The host that clients are told to connect to. */
  advertisedHost?: string;
  /** The IP address on which clients are accepted. The default is 127.0.0.1. */
  bindAddress?: string;
  /** Passwords by the users' names. Clients must then use SASL. */
  users?: Record<string, string>;
  /** Clients must use TLS. The certificate is generated. */
  tls?: boolean;
  /** A listener for each of these protocols, instead of the one that `users` and `tls` imply. */
  securityProtocols?: SecurityProtocol | SecurityProtocol[];
  /** Clients may do only what an ACL allows. `acls` and `superUsers` imply it. */
  authorizer?: boolean;
  /** The names of the users that need no ACL. */
  superUsers?: string | string[];
  acls?: Acl[];
}

export type SecurityProtocol = "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";
export type Mechanism = "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512";

/** Allows or denies operations on a resource. */
export interface Acl {
  /** For example `User:shop`. */
  principal: string;
  resource: "topic" | "group" | "transactional-id" | "cluster" | "user" | "delegation-token";
  /** The resource `cluster` has no name. */
  name?: string;
  /** For example `["read", "write"]`. */
  operations: string[];
  prefixed?: boolean;
  deny?: boolean;
  host?: string;
}

/** Says how a client connects. The defaults are the cluster's first user and its first security protocol. */
export interface Login {
  user?: string;
  mechanism?: Mechanism;
  securityProtocol?: SecurityProtocol;
}

/** What any client needs in order to connect. The certificates and the key are in PEM format. */
export interface ClientSettings {
  bootstrapServers: string;
  securityProtocol: SecurityProtocol;
  mechanism?: Mechanism;
  user?: string;
  password?: string;
  caCertificate?: string;
  certificate?: string;
  key?: string;
}

type Sasl<M> = M extends string ? { mechanism: M; username: string; password: string } : never;

/** The argument of `new Kafka()` in KafkaJS. */
export interface KafkajsConfig {
  brokers: string[];
  sasl?: Sasl<Lowercase<Mechanism>>;
  ssl?: { ca?: string; cert?: string; key?: string };
}

/** Text is written as UTF-8. */
export type Data = string | Bytes | Uint8Array | null;

/** A record to write. */
export interface Message {
  value: Data;
  key?: Data;
  /** A list of values repeats its header. */
  headers?: Record<string, Data | Data[]>;
  partition?: number;
  timestampMs?: number;
  /** A subject of the schema registry. The key is then JSON, and is written in the subject's format. */
  keySchema?: string;
  /** The same for the value. */
  valueSchema?: string;
}

/** Where a record was written. */
export interface Position {
  partition: number;
  offset: number;
}

/** A Buffer. This form also compiles in a project without Node's types. */
export type Bytes = typeof globalThis extends { Buffer: { alloc(size: number): infer B } } ? B : Uint8Array;

/** A record that was read. */
export interface StoredRecord extends Position {
  timestampMs: number;
  key: Bytes | null;
  value: Bytes | null;
  /** A header that is repeated has a list of values. */
  headers: Record<string, Bytes | null | (Bytes | null)[]>;
}

export interface Wait {
  /** The call fails after this time. The default is a minute. Other calls to the cluster wait meanwhile. */
  timeoutMs?: number;
}

export interface Reading extends Wait {
  /** Waits until there are at least this many records. */
  count?: number;
  partition?: number;
  /** Leaves out the records before this offset, in each partition. */
  offset?: number;
  /** Turns keys in the format of the schema registry into JSON. */
  decodeKeys?: boolean;
  /** The same for values. */
  decodeValues?: boolean;
}

export interface GroupWait extends Wait {
  /** By default, the topics in which the group has partitions. */
  topics?: string | string[];
}

export interface Outcome {
  /** Whether the test has failed by itself. Unless it is false, the faults and the brokers' errors are printed. */
  failed?: boolean;
}

/** Narrows a rule to a topic or a client. */
export interface Requests {
  topic?: string;
  clientId?: string;
  /** The rule ends after this many requests. */
  count?: number;
}

/** A fault that applies to matching requests. */
export interface Rule {
  /** Returns how often the rule has applied. */
  hits(): Promise<number>;
  remove(): Promise<void>;
}

export type Step = "fetched" | "sending" | "stored" | "committing" | "committed";

/** The step at which a trap holds a client. */
export interface Moment {
  step: Step;
  clientId: string;
  topic: string;
  partition: number;
  fromOffset: number;
  toOffset: number;
}

/** Holds a client at one step of its work, so that the test can crash the application exactly there. */
export interface Trap {
  /** Waits until the trap holds a client, by default for a minute. Other calls to the cluster wait meanwhile. */
  wait(timeoutMs?: number): Promise<Moment>;
  /** Lets the client go on, and ends the trap. */
  release(): Promise<void>;
  /** Closes the client's connection, and ends the trap. */
  cut(): Promise<void>;
}

export interface Matching {
  /** What identifies a record. The default is its key. */
  match?: "key" | "value" | `header=${string}` | `json=${string}` | `key-json=${string}`;
  /** Also expects the records of each key in their order. */
  ordered?: boolean;
}

/** A mistake of a client. */
export interface Finding {
  /** For example `duplicate-records`. */
  kind: string;
  clientId: string;
  problem: string;
  remedy: string;
}

/** The mistakes that the brokers saw, and what they could not check. */
export interface Report {
  findings: Finding[];
  notChecked: string[];
  text: string;
}

/** A running cluster. Calls run one at a time, in order. */
export interface Cluster extends AsyncDisposable {
  /** The value for `bootstrap.servers`. */
  readonly bootstrapServers: string;
  /** The same addresses as a list, as KafkaJS takes them. */
  readonly brokers: string[];
  /** Set with the option `schemaRegistry`. */
  readonly schemaRegistryUrl: string | undefined;
  /** The ID of the process that runs all nodes. */
  readonly pid: number;

  /** Ends the cluster. Throws an AssertionError if an expectation does not hold or a node has failed. */
  stop(outcome?: Outcome): Promise<void>;
  /**
   * Checks as `stop` does, and then removes all faults and expectations for the next test. Topics stay.
   * Unfinished waits no longer delay other calls.
   */
  reset(outcome?: Outcome): Promise<void>;
  /** Sends any command of the fixture protocol, and returns its result. */
  command(name: string, fields?: object): Promise<Record<string, unknown>>;

  clientSettings(login?: Login): Promise<ClientSettings>;
  /** Returns the configuration for KafkaJS. */
  kafkajsConfig(login?: Login): Promise<KafkajsConfig>;
  /** Returns the configuration for `@confluentinc/kafka-javascript` and node-rdkafka. */
  confluentConfig(login?: Login): Promise<{ "bootstrap.servers": string }>;
  /** Adds a user that logs in with SCRAM, or changes the password of such a user. */
  createUser(user: string, password: string): Promise<void>;
  /** Adds ACLs, and waits until the nodes apply them. */
  addAcls(acls: Acl | Acl[]): Promise<void>;
  /** Removes ACLs, and waits until no node applies them. */
  removeAcls(acls: Acl | Acl[]): Promise<void>;

  /** Writes records, each given as a message or as its value. No rule, trap or ACL applies to them. */
  produce(topic: string, messages: Message | Data | (Message | Data)[], options?: Wait): Promise<Position[]>;
  /** Returns all committed records of a topic, by partition and offset. */
  consume(topic: string, options?: Reading): Promise<StoredRecord[]>;
  /** Waits until a group is stable, and its members have all partitions of the topics. */
  waitUntilAssigned(group: string, options?: GroupWait & { members?: number }): Promise<void>;
  /** Waits until a group has committed all records that are now in the topics. */
  waitUntilCaughtUp(group: string, options?: GroupWait): Promise<void>;

  /** Creates a topic, and waits until its partitions have leaders. */
  createTopic(topic: string, options?: { partitions?: number; replicas?: number; settings?: Settings }): Promise<void>;
  deleteTopic(topic: string): Promise<void>;
  /** Returns the node that leads a partition, by default 0, after a failover that is under way. */
  leader(topic: string, partition?: number): Promise<number>;
  moveLeader(topic: string, partition: number, to: number): Promise<void>;
  groupCoordinator(group: string): Promise<number>;
  moveGroupCoordinator(group: string, to: number): Promise<void>;
  transactionCoordinator(transactionalId: string): Promise<number>;
  moveTransactionCoordinator(transactionalId: string, to: number): Promise<void>;

  /** Ends a node as SIGKILL does. */
  kill(node: number): Promise<void>;
  /** Kills a node, whose disk also loses what was not synced. */
  powerOff(node: number): Promise<void>;
  /** Stops a node cleanly. */
  stopNode(node: number): Promise<void>;
  /** Starts a stopped or killed node. It waits until the node serves, unless most nodes are still down. */
  startNode(node: number): Promise<void>;
  /** Stops a node cleanly, and starts it again. */
  restartNode(node: number): Promise<void>;
  /** Freezes a node as SIGSTOP does. */
  pause(node: number): Promise<void>;
  /** Lets a paused node continue. */
  resume(node: number): Promise<void>;
  /** Cuts a node off from the other nodes. Clients still reach it. */
  isolate(node: number): Promise<void>;
  /** Reconnects all isolated nodes. */
  heal(): Promise<void>;
  /** Kills all nodes at once. With `powerOff`, their disks also lose what was not synced. */
  startOutage(options?: { powerOff?: boolean }): Promise<void>;
  /** Brings all nodes back, and waits until all replicas are in sync. */
  endOutage(): Promise<void>;

  /** Closes the connection after a request, such as `Produce`, has taken effect. */
  dropResponses(api: string, requests?: Requests): Promise<Rule>;
  delayResponses(api: string, delayMs: number, requests?: Requests): Promise<Rule>;
  /** Responds with an error, such as `REQUEST_TIMED_OUT`, after the request has taken effect. */
  failResponses(api: string, error: string, requests?: Requests): Promise<Rule>;
  /** Fails sends without storing their records. Clients do not retry the default error. */
  refuseSends(requests?: Requests & { error?: string }): Promise<Rule>;
  /** Fails transactional sends so that their transactions must abort. */
  abortTransactions(requests?: Requests): Promise<Rule>;
  /** Sets a trap for the first matching step after `skip` others. */
  holdAt(step: Step, options?: { topic?: string; clientId?: string; skip?: number }): Promise<Trap>;
  /** Injects a seeded sequence of faults, with a mean pause of `intervalMs`. */
  startChaos(seed: number, options?: { faults?: string[]; intervalMs?: number }): Promise<void>;
  /** Ends chaos, and returns the number of its faults. */
  stopChaos(): Promise<number>;

  /** Makes `stop` throw unless each record of the input topic is in one of the outputs. */
  expectAtLeastOnce(input: string, outputs: string | string[], options?: Matching): Promise<void>;
  /** As `expectAtLeastOnce`, and the outputs must not repeat a record. */
  expectExactlyOnce(input: string, outputs: string | string[], options?: Matching): Promise<void>;
  /** Says that the test has crashed the application, whose unfinished work is then no finding. */
  noteCrash(): Promise<void>;
  /** Returns the findings. A broken expectation among them is now the caller's to assert on. */
  report(): Promise<Report>;
  /** Returns the faults and the brokers' errors so far. */
  diagnostics(): Promise<string>;
}
