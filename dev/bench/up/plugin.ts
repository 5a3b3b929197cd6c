import { provider } from "@pulumi/pulumi";

/**
 * This file is a stub for the openstack and command plugins. It creates every resource instantly, and returns the
 * inputs as outputs.
 */
const fakeResourceId = (urn: string): string => `id-of-${urn.slice(urn.lastIndexOf("::") + 2)}`;

void provider.main(
  {
    create: (urn, inputs: object) => Promise.resolve({ id: fakeResourceId(urn), outs: inputs }),
    invoke: (token, args: object) => Promise.resolve({ outputs: { ...args, id: token } }),
  },
  process.argv.slice(2),
);
