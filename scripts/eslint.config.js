// ESLint's recommended rules for Node.js scripts. Both modules are dependencies of the ESLint that lint-scripts installs.
"use strict";

const js = require("@eslint/js");
const globals = require("globals");

module.exports = [js.configs.recommended, { languageOptions: { sourceType: "commonjs", globals: globals.node } }];
