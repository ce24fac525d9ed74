import js from '@eslint/js';
import globals from 'globals';
import ts from 'typescript-eslint';

export default [
  js.configs.recommended,
  ...ts.configs.recommended,
  { ignores: ['server/console/web/**'], languageOptions: { globals: globals.node } },
  { files: ['server/console/web/**'], languageOptions: { globals: globals.browser } },
];
