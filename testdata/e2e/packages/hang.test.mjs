// A test for kill_runner.py.
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { start } from "seedlog";

test("hangs", async () => {
  const cluster = await start();
  writeFileSync(`${cluster.pid}.pid`, "");
  await setTimeout(600_000);
});
