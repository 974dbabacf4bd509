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

/** A running cluster. Node IDs begin at 1. Calls run one at a time, in order. */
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
  /** Checks as `stop` does, and then removes all faults and expectations for the next test. Topics stay. */
  reset(outcome?: Outcome): Promise<void>;
  /** Sends any command of the fixture protocol, and returns its result. */
  command(name: string, fields?: object): Promise<Record<string, unknown>>;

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
  /** Starts a stopped or killed node, and waits until it serves. */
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
