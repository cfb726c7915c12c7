// Lint rules for JavaScript: eslint's recommended set, with the globals of Node.js.
// SPDX-License-Identifier: Apache-2.0
import js from '@eslint/js'

export default [
  js.configs.recommended,
  {
    languageOptions: {
      globals: Object.fromEntries(
        ['Buffer', 'TextDecoder', 'TextEncoder', 'clearTimeout', 'console', 'process', 'setTimeout']
          .map((name) => [name, 'readonly'])),
    },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
  },
]
