import { readFileSync } from 'node:fs'
import { registerHooks, stripTypeScriptTypes } from 'node:module'
import { compileFunction } from 'node:vm'

const AMBIGUOUS_FILE = /^file:(?!.*\/node_modules\/)[^?#]*\.([jt]s)(?:[?#]|$)/
const COMMONJS_NAMES = ['exports', 'require', 'module', '__filename', '__dirname']
const OWN_SOURCES = new URL('../../', import.meta.url).href

/**
 * Installs loader hooks for user modules. `'shoal'` resolves to `library` from any importer. A `.ts` or `.js` file with
 * ESM syntax loads as an ES module, even though `npm init -y` writes `"type": "commonjs"`.
 */
export function hookUserModules(library: URL): void {
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier === 'shoal' ? { url: library.href, shortCircuit: true } : next(specifier, context),
    load(url, context, next) {
      // In a checkout, tsx would compile the modules that Shoal loads later.
      if (url.startsWith(OWN_SOURCES) && url.endsWith('.ts'))
        return { format: 'module-typescript', source: readFileSync(new URL(url)), shortCircuit: true }
      const extension = AMBIGUOUS_FILE.exec(url)?.[1]
      const isKnown = context.format?.startsWith('module') === true || url.startsWith(OWN_SOURCES)
      if (extension === undefined || isKnown || isCommonJs(url, extension)) return next(url, context)
      return next(url, { ...context, format: extension === 'ts' ? 'module-typescript' : 'module' })
    },
  })
}

/** Decides as Node does where package.json has no type: what compiles as CommonJS is CommonJS. */
function isCommonJs(url: string, extension: string): boolean {
  const source = readFileSync(new URL(url), 'utf8')
  try {
    compileFunction(extension === 'ts' ? stripTypeScriptTypes(source) : source, COMMONJS_NAMES)
    return true
  } catch (error) {
    // Node reports any other syntax error with its location, provided that it loads the file in the intended format.
    return !/\b(?:import|export|await)\b/.test(source) && !/already been declared/.test(String(error))
  }
}
