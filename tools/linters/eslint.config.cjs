// Checks of JavaScript (tools/lint.py): those that ESLint recommends.
// This is CommonJS so that NODE_PATH can name the packages, which install.sh puts into the cache.
const {configs} = require('@eslint/js');
const globals = require('globals');

module.exports = [
  configs.recommended,
  {files: ['console/**'], languageOptions: {globals: globals.browser}},
  // The pages of the examples load MQTT.js with a script element.
  {files: ['examples/**'], languageOptions: {globals: {...globals.browser, mqtt: 'readonly'}}},
  {files: ['tests/**', 'tools/**'], languageOptions: {sourceType: 'commonjs', globals: globals.node}},
];
