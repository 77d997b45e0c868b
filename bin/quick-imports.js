/**
 * Halves the time that a checkout takes to load. A peer has over 3,000 imports, and Node searches folders and reads manifests
 * for each of them. Here a relative path is taken as it is written, without following links, and each package looks for a
 * dependency only once.
 *
 * This holds for Shoal's modules and for what they import; the modules of users are left to Node. Only Shoal's own processes load
 * this file: a library must not put hooks into somebody else's program.
 */
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { isCheckout, moduleFile } from './program.cjs'

const PROGRAM = new URL('.', pathToFileURL(moduleFile('index'))).href
const RELATIVE = /^\.\.?\/.*\.[jt]s$/
const PACKAGE_NAME = /^[@a-z][^:]*$/
/** The folder of the installed package that a module belongs to. */
const PACKAGE_ROOT = /^.*\/node_modules\/(@[^/]+\/)?[^/]+\//

const reached = new Set()
const packages = new Map()

const hooks = {
  resolve(specifier, context, next) {
    const { parentURL = '', conditions } = context
    const isOwn = parentURL.startsWith(PROGRAM)
    if (!(isOwn || reached.has(parentURL)) || !conditions.includes('import')) return next(specifier, context)
    let found
    if (RELATIVE.test(specifier)) {
      const format = isOwn && specifier.endsWith('.ts') ? 'module-typescript' : undefined
      found = { url: new URL(specifier, parentURL).href, format, shortCircuit: true }
    } else if (PACKAGE_NAME.test(specifier)) {
      const key = `${specifier} ${isOwn ? PROGRAM : (PACKAGE_ROOT.exec(parentURL)?.[0] ?? parentURL)}`
      if (!packages.has(key)) packages.set(key, { ...next(specifier, context), shortCircuit: true })
      found = packages.get(key)
    } else return next(specifier, context)
    reached.add(found.url)
    return found
  },
}

// The package is a bundle, with few imports left.
if (isCheckout) registerHooks(hooks)
