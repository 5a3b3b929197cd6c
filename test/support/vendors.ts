import { STORES } from "../../core/tiers/store/stores.ts";

/** A valid PGP public key that no repository is signed with. */
export const PUBLIC_KEY = `-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEay/DihYJKwYBBAHaRw8BAQdAEmCoX8CU7RIvSSm/WGZj9fxg1T0Cf4ymlY64
jXNihGa0Bm5vYm9keYiQBBMWCAA4FiEENgSWAa4PcdB/725GPICt5Ujg+yMFAmsv
w4oCGwMFCwkIBwIGFQoJCAsCBBYCAwECHgECF4AACgkQPICt5Ujg+yNvAAD9Fvsg
pD7sprp1bcPpHkALy24SmCQGOBtKqxsl/HHd32gBAM+/o9WOwE6XvfauvyjSB0x9
EqCSYmoOCVx5BS6A990C
=GZe4
-----END PGP PUBLIC KEY BLOCK-----
`;

/** The minimal valid stack file section for a store. */
export function minimalStoreConfig(name: string): Record<string, string> {
  const { vendorAptRepository: vendor } = STORES[name]!;
  return vendor ? { version: vendor.versions.example, repositoryKey: PUBLIC_KEY } : {};
}
