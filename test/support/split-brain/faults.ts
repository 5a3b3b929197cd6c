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

/** Each of these costs the primary its leader key. */
const primaryFault = fault.filter(
  (each) => each.kind !== "cut link" && each.server === 0 && !("daemon" in each && each.daemon === "etcd"),
);

/**
 * The first fault hits the primary. It usually ends `lasts` after the primary has lost its key, in the middle of the
 * failover. The others begin around either moment, and the longest outlast a leader key.
 */
const round = fc.record({
  first: fc.record({
    fault: primaryFault,
    waitsForElection: fc.constantFrom(true, true, true, true, true, false),
    lasts: milliseconds(0, 0, 1, 2, 3, 5),
  }),
  others: fc.array(
    fc.record({
      fault,
      waitsForElection: fc.boolean(),
      startsAfter: milliseconds(0, 0, 0, 2),
      lasts: milliseconds(2, 3, 4, 5, 6, 9, 15, 24),
    }),
    { maxLength: 2 },
  ),
});

export type Fault = Awaited<ReturnType<typeof chooseFaults>>["first"]["fault"];

/** Returns the overlapping faults of one round. The same seed always gives the same faults. */
export async function chooseFaults(seed: number) {
  // Neighboring seeds begin with similar values.
  return (await fc.sample(round, { seed, numRuns: 10 })).at(-1)!;
}
