import {realpathSync} from "node:fs";
import {createRequire} from "node:module";

// The project has no node_modules, and conda-forge lacks @eslint/js. So the running eslint lists its recommended rules.
const {builtinRules} = createRequire(realpathSync(process.argv[1]))("eslint/use-at-your-own-risk");
const recommended = [...builtinRules].filter(([, rule]) => rule.meta.docs.recommended);

const markupProperties = ["innerHTML", "outerHTML", "insertAdjacentHTML", "createContextualFragment", "setHTMLUnsafe",
  "parseHTMLUnsafe", "srcdoc"];

export default [{
  // no-implied-eval and no-eval check only the calls of declared globals.
  languageOptions: {globals: {window: "readonly", setTimeout: "readonly", setInterval: "readonly"}},
  rules: {
    ...Object.fromEntries(recommended.map(([name]) => [name, "error"])),
    "eqeqeq": "error",
    "max-len": ["error", 120],
    "no-eval": "error",
    "no-implied-eval": "error",
    "no-new-func": "error",
    "no-restricted-globals": ["error", "DOMParser"],
    "no-restricted-properties": [
      "error",
      ...markupProperties.map((property) => ({property})),
      ...["write", "writeln", "cookie"].map((property) => ({object: "document", property})),
    ],
    "no-script-url": "error",
    "no-shadow": "error",
    // tsc knows the browser's globals, and reports undefined names.
    "no-undef": "off",
    "no-var": "error",
    "prefer-const": "error",
    "quotes": ["error", "double", {avoidEscape: true}],
    "semi": "error",
  },
}];
