// What `require('shoal')` gives: `library.js` has a top-level await, which require() refuses.
const Module = require('node:module')
const { pathToFileURL } = require('node:url')
const { nodeTooOld } = require('./node-version.cjs')
const { moduleFile } = require('./program.cjs')

const tooOld = nodeTooOld()
if (tooOld !== undefined) throw tooOld

/**
 * The require() of tsx compiles ES modules to CommonJS, and then cannot resolve packages that only export to `import`.
 * What an ES module imports is left as it is.
 */
function requireAsModule(file) {
  const bridge = new Module(`${__filename}.mjs`)
  bridge._compile(`export * from ${JSON.stringify(pathToFileURL(file).href)}`, bridge.id, 'module')
  return bridge.exports
}

module.exports = ('.tsx' in require.extensions ? requireAsModule : require)(moduleFile('index'))
