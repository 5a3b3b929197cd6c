import { dirname, relative, resolve } from "node:path";
import tseslint from "typescript-eslint";

/** The layers of the product, from top to bottom. See ARCHITECTURE.md. */
const LAYERS = [
  "commands",
  "program",
  "components",
  "clients",
  "core/diff",
  "core/state",
  "core/push",
  "core/render",
  "core/secrets",
  "core/plan",
  "core/config",
  "core/tiers",
  "core/base",
];

/** The index in LAYERS of the layer that contains a path, or -1. A feature's folder for a step belongs to that step. */
function findLayer(path) {
  const folder = `${relative(import.meta.dirname, path)}/`
    .replace(/^core\/(?:hosts|push|tiers\/\w+)\/(schema|checks|plan|render|state|diff)\//, "core/$1/")
    .replace(/^core\/(?:schema|checks|hosts)\//, "core/config/");
  return LAYERS.findIndex((layer) => folder.startsWith(`${layer}/`));
}

/** A file may import only from its own layer and the layers below it. Files in core/ may not import Pulumi. */
const layers = {
  create(context) {
    const own = findLayer(context.filename);
    const check = ({ source }) => {
      if (typeof source?.value !== "string") return;
      const report = (message) => context.report({ node: source, message });
      if (source.value.startsWith("@pulumi/") && LAYERS[own].startsWith("core/"))
        report("core/ must not depend on Pulumi. Move this code to components/ or program/.");
      if (source.value.startsWith(".") && findLayer(resolve(dirname(context.filename), source.value)) < own)
        report(`${LAYERS[own]}/ may import only from these layers: ${LAYERS.slice(own).join(", ")}.`);
    };
    return {
      ImportDeclaration: check,
      ImportExpression: check,
      ExportNamedDeclaration: check,
      ExportAllDeclaration: check,
    };
  },
};

export default tseslint.config(
  { ignores: ["node_modules/", "dist/"] },
  { files: ["docs/examples/nextjs/**/*.js"], languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } } },
  {
    files: ["**/*.ts"],
    extends: [...tseslint.configs.strictTypeChecked],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    rules: {
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      // This rule would reject intentional exhaustive switches over unions that have only one member so far.
      "@typescript-eslint/no-unnecessary-condition": "off",
      // With noUncheckedIndexedAccess, `!` is needed where the plan guarantees that an element exists.
      "@typescript-eslint/no-non-null-assertion": "off",
      // These two compare every assignment's types in depth, which takes half of the rules' time. We have no enums, and
      // tsc already tells classes apart by their private members.
      "@typescript-eslint/no-unsafe-class-instance-assignment": "off",
      "@typescript-eslint/no-unsafe-enum-assignment": "off",
      // This rule would reject `return value satisfies never`, which makes a switch exhaustive.
      "@typescript-eslint/no-unsafe-never": "off",
      // Declarations state their types, even where tsc could infer them.
      "@typescript-eslint/no-unnecessary-type-annotations": "off",
      "@typescript-eslint/no-unused-vars": ["error", { ignoreUsingDeclarations: true }],
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
    },
  },
  {
    files: ["{commands,program,components,clients,core}/**/*.ts"],
    plugins: { layout: { rules: { layers } } },
    rules: { "layout/layers": "error" },
  },
  {
    files: ["program/**/*.ts"],
    rules: {
      "no-restricted-syntax": [
        "error",
        {
          selector: "CallExpression[callee.object.object.name='openstack'][arguments.length<2]",
          message: "Pass lookupOptions, so that an explicit provider is used.",
        },
      ],
    },
  },
  {
    // node:test returns promises that the runner itself awaits. Any other, such as fc.assert's, could hide a failure.
    files: ["test/**/*.ts"],
    rules: {
      "@typescript-eslint/no-floating-promises": [
        "error",
        { allowForKnownSafeCalls: [{ from: "package", package: "node:test", name: ["test", "describe", "it", "suite"] }] },
      ],
    },
  },
  {
    files: ["test/**/*.ts"],
    ignores: ["test/support/randomCases.ts"],
    rules: {
      "no-restricted-imports": [
        "error",
        { name: "fast-check", message: "Import fc from test/support/randomCases.ts." },
      ],
    },
  },
);
