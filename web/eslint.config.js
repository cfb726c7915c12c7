// Lint rules for the console's TypeScript: the recommended sets of eslint and typescript-eslint.
// SPDX-License-Identifier: Apache-2.0
import js from '@eslint/js'
import ts from 'typescript-eslint'

export default [
  { ignores: ['build/'] },
  js.configs.recommended,
  ...ts.configs.recommended,
  { files: ['*.mjs'], languageOptions: { globals: { console: 'readonly', process: 'readonly' } } },
  { linterOptions: { reportUnusedDisableDirectives: 'error' } },
]
