import { readFileSync } from 'node:fs'
import { registerHooks, stripTypeScriptTypes } from 'node:module'
import { compileFunction } from 'node:vm'

const AMBIGUOUS_FILE = /^file:(?!.*\/node_modules\/)[^?#]*\.([jt]s)(?:[?#]|$)/
const COMMONJS_NAMES = ['exports', 'require', 'module', '__filename', '__dirname']
const OWN_SOURCES = new URL('../../', import.meta.url).href

/**
 * Sets how this process loads the user's modules. `'shoal'` means the given library, wherever the importer lies. A `.ts` or
 * `.js` file with the syntax of an ES module is one, although `npm init -y` writes `"type": "commonjs"`.
 */
export function hookUserModules(library: URL): void {
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier === 'shoal' ? { url: library.href, shortCircuit: true } : next(specifier, context),
    load(url, context, next) {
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
    // Node reports any other mistake with its place, and must see the file in the format that was meant.
    return !/\b(?:import|export|await)\b/.test(source) && !/already been declared/.test(String(error))
  }
}
