import { readdirSync } from "node:fs";
import tseslint from "typescript-eslint";

const FOLDERS = readdirSync(import.meta.dirname, { withFileTypes: true })
  .filter((entry) => entry.isDirectory() && !/^[.]|^node_modules$/.test(entry.name))
  .map(({ name }) => name);

/** Those that know no Pulumi, from the ground up. */
const PURE = [["base"], ["tiers"], ["config"], ["plan"], ["secrets"], ["render"], ["node"], ["change"]];

/** A folder imports from the floors below its own alone, so that data goes one way: see docs/develop.md. */
const FLOORS = [
  ...PURE,
  ["operate"],
  ["backup", "drill", "preflight", "recover", "rotation"],
  ["components", "verify"],
  ["patch", "program"],
  ["cli"],
];

function onFloor(folder, floor) {
  const below = FLOORS.slice(0, floor).flat();
  const others = FOLDERS.filter((each) => each !== folder && !below.includes(each));
  // By depth, as `../backup/` may also be a room of this very folder.
  return [0, 1, 2, 3].map((depth) => ({
    files: [`${folder}/${"*/".repeat(depth)}*.ts`],
    // The one door through which Pulumi tells what a stack file says.
    ignores: ["config/pulumi.ts"],
    rules: {
      "no-restricted-imports": [
        "error",
        {
          patterns: [
            {
              regex: `^([.][.]/){${depth + 1}}(${others.join("|")})/${floor < PURE.length ? "|^@pulumi/" : ""}`,
              message: `Files in ${folder}/ know only the floors below: ${below.join(", ") || "there is none"}.`,
            },
          ],
        },
      ],
    },
  }));
}

export default tseslint.config(
  { ignores: ["node_modules/", "dist/"] },
  {
    files: ["**/*.ts"],
    extends: [...tseslint.configs.strictTypeChecked],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    rules: {
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      // An exhaustive switch over a union that has one member so far is meant.
      "@typescript-eslint/no-unnecessary-condition": "off",
      // Indexing is checked by noUncheckedIndexedAccess; where the plan guarantees an element, `!` says so.
      "@typescript-eslint/no-non-null-assertion": "off",
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
    },
  },
  ...FLOORS.flatMap((folders, floor) => folders.flatMap((folder) => onFloor(folder, floor))),
  {
    // node:test returns promises that the runner itself awaits.
    files: ["test/**/*.ts"],
    rules: { "@typescript-eslint/no-floating-promises": "off" },
  },
  {
    files: ["test/**/*.ts"],
    ignores: ["test/support/draws.ts"],
    rules: {
      "no-restricted-imports": ["error", { name: "fast-check", message: "Take fc from test/support/draws.ts." }],
    },
  },
);
