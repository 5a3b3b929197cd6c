import { fc } from "../randomCases.ts";

/** Servers are counted from the primary, which is 0. */
const server = fc.constantFrom(0, 0, 1, 2);
const link = fc.constantFrom([0, 1], [0, 2], [1, 0], [2, 0], [1, 2], [2, 1]).map(([from, to]) => ({ from, to }));

const fault = fc.oneof(
  fc.record({ kind: fc.constant("freeze server"), server }),
  fc.record({ kind: fc.constant("freeze daemon"), server, daemon: fc.constantFrom("patroni", "postgres", "etcd") }),
  fc.record({ kind: fc.constant("isolate"), server, direction: fc.constantFrom("both", "both", "in", "out") }),
  fc.record({ kind: fc.constant("cut link"), link, isOneWay: fc.boolean() }),
  // Replication continues, while the elections go on without that server.
  fc.record({ kind: fc.constant("cut elections"), server }),
);

const milliseconds = (...seconds: number[]) =>
  fc.tuple(fc.constantFrom(...seconds), fc.nat(999)).map(([whole, part]) => whole * 1000 + part);

/** Most durations end in the middle of an early failover. The longest outlast the leader key. */
const timedFault = fc.record({
  fault,
  startsAfter: milliseconds(0, 0, 2, 4),
  lasts: milliseconds(2, 3, 4, 5, 6, 9, 15, 24),
});

export type TimedFault = Awaited<ReturnType<typeof chooseFaults>>[number];

/** Returns the overlapping faults of one round. The same seed always gives the same faults. */
export async function chooseFaults(seed: number) {
  const round = fc.array(timedFault, { minLength: 1, maxLength: 3 });
  // Neighboring seeds begin with similar values.
  return (await fc.sample(round, { seed, numRuns: 10 })).at(-1)!;
}
