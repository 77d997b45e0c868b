const { existsSync } = require('node:fs')
const path = require('node:path')

/**
 * A checkout runs its sources, so an edited one counts at once. Node strips no types below `node_modules`, so a package
 * has a bundle in `dist` instead, which `npm pack` makes of them.
 */
const isCheckout = existsSync(path.join(__dirname, '../src/index.ts'))
exports.isCheckout = isCheckout

/** The file of an entry point of the program. @param {string} name its path in `src`, without an ending */
exports.moduleFile = function moduleFile(name) {
  return path.join(__dirname, '..', isCheckout ? `src/${name}.ts` : `dist/${name}.js`)
}
