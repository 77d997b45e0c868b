// What `require('shoal')` gives: `library.js` has a top-level await, which require() refuses.
const { bundled, nodeTooOld, otherRuntime } = require('./node-version.cjs')

const unfit = otherRuntime('Bun') ?? nodeTooOld() ?? bundled()
if (unfit !== undefined) throw unfit

const Module = require('node:module')
const { pathToFileURL } = require('node:url')
const { moduleFile } = require('./program.cjs')

/**
 * The require() of tsx compiles ES modules to CommonJS, and then cannot resolve packages that only export to `import`.
 * What an ES module imports is left as it is.
 */
function requireAsModule(file) {
  const bridge = new Module(`${__filename}.mjs`)
  bridge._compile(`export * from ${JSON.stringify(pathToFileURL(file).href)}`, bridge.id, 'module')
  return bridge.exports
}

/** Jest loads ES modules only with a flag of Node, and its own message does not name that. */
function requireInJest(file) {
  const refuse = (remedy, cause) => {
    const error = new Error(`Jest cannot load Shoal, which is an ES module: ${remedy}`, { cause })
    throw Object.assign(error, { code: 'PLATFORM_UNSUPPORTED', details: { platform: 'jest' } })
  }
  if (!('SourceTextModule' in require('node:vm')))
    refuse('run it as NODE_OPTIONS=--experimental-vm-modules jest, with Jest 30.4 or newer')
  try {
    return require(file)
  } catch (error) {
    if (error.code !== 'ERR_REQUIRE_ESM') throw error
    return refuse('install Jest 30.4 or newer, which can require() one', error)
  }
}

// Jest passes this argument to each module, unless `injectGlobals` is off.
const isJest = typeof jest === 'object' || Symbol.for('$$jest-matchers-object') in globalThis
const load = isJest ? requireInJest : '.tsx' in require.extensions ? requireAsModule : require
module.exports = load(moduleFile('index'))
