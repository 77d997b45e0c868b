import { types } from 'node:util'
import vm from 'node:vm'
import type { AnyNode } from 'acorn'
import { isStandardGlobal } from '../builtin-references.ts'
import type { CaptureOptions, TracedClosure } from '../capture/capture.ts'
import { inspector, scriptFile } from '../function-inspector.ts'
import { packageModule, type PackageReference } from '../packages/package-exports.ts'
import { moduleOfScript, type OwnModule } from '../program/own-modules.ts'
import { functionProgram, functionSource } from '../syntax/function-source.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import { isObject } from '../value-shape.ts'

/**
 * Finds polyfills by their effect, which is a function that a built-in does not normally have, such as
 * `Reflect.getMetadata`. So it does not matter who has imported them, and other bare imports are not repeated.
 */

const BUILT_INS = 'Reflect Object Math JSON Array String Number Promise Map Set WeakMap RegExp Date Iterator'

const TEST_GLOBALS = /^(__.*|expect|test|it|describe|suite|assert|vi|vitest|jest|(before|after)(All|Each))$/

let holders: { holder: object; standard: ReadonlySet<string> }[] | undefined
const makers = new WeakMap<Function, PackageReference | undefined>()

function addedFunctions(): { holder: object; key: string; fn: Function }[] {
  holders ??= pairWithStandard()
  return holders.flatMap(({ holder, standard }) =>
    Object.getOwnPropertyNames(holder).flatMap(key => {
      const fn: unknown = standard.has(key) ? undefined : Object.getOwnPropertyDescriptor(holder, key)?.value
      return typeof fn === 'function' ? { holder, key, fn } : []
    }),
  )
}

/**
 * The modules of packages that workers import to get the same polyfills: the program's own bare imports, if it has any.
 * @param running The modules that workers run. The globals that they use count too.
 */
export function polyfillPackages(
  modules: readonly OwnModule[],
  running: Iterable<OwnModule>,
): PackageReference[] {
  const globals = new Set([...running].flatMap(({ syntax }) => syntax.mentions.map(({ name }) => name)))
  const found = [...addedFunctions().map(({ fn }) => makerOf(fn)), ...globals.values().map(makerOfGlobal)]
  const byRoot = new Map(found.flatMap(name => (name === undefined ? [] : [[name.place?.root, name]])))
  const bare = (byRoot.size === 0 ? [] : modules).flatMap(module =>
    module.syntax.dependencies.flatMap(({ specifier, isBare }) => {
      const target = isBare ? module.target(specifier) : undefined
      return target?.kind === 'package' && byRoot.has(target.name.place?.root) ? target.name : []
    }),
  )
  for (const { place } of bare) byRoot.delete(place?.root)
  return [...new Set([...bare, ...byRoot.values()])]
}

/** The program's own modules that extend `Reflect`, as a workspace package may. Its other patches do not travel. */
export function polyfillModules(): OwnModule[] {
  return addedFunctions().flatMap(({ holder, fn }) => {
    const location = holder === Reflect && makerOf(fn) === undefined ? inspector().locate(fn) : undefined
    return (location && moduleOfScript(location)) ?? []
  })
}

/** The package that has defined a global. */
export function makerOfGlobal(name: string): PackageReference | undefined {
  // Test runners define theirs, and cannot load on a worker.
  if (isStandardGlobal(name) || TEST_GLOBALS.test(name)) return undefined
  const value: unknown = Object.getOwnPropertyDescriptor(globalThis, name)?.value
  if (!isObject(value) || types.isProxy(value)) return undefined
  const members = Object.values(Object.getOwnPropertyDescriptors(value)).map(each => each.value)
  const fn: unknown = [value, ...members].find(each => typeof each === 'function')
  return typeof fn === 'function' ? makerOf(fn) : undefined
}

function pairWithStandard(): NonNullable<typeof holders> {
  const holdersIn = (globals: object): object[] =>
    BUILT_INS.split(' ').flatMap(name => {
      const type = Object(Reflect.get(globals, name))
      return [type, Object(type.prototype)]
    })
  const untouched = holdersIn(vm.runInNewContext('globalThis'))
  return holdersIn(globalThis).map((holder, i) => ({
    holder,
    standard: new Set(Object.getOwnPropertyNames(untouched[i])),
  }))
}

/** Whether a copied function reads a property with the name of a polyfill. @param names Selects the polyfills. */
export function usesPolyfill(closures: readonly TracedClosure[], names = /./): boolean {
  const keys = addedFunctions().flatMap(({ holder, key, fn }) =>
    names.test(key) && (holder === Reflect || makerOf(fn) !== undefined) ? key : [],
  )
  const reads = (node: AnyNode): boolean => keys.includes(memberName(node)) || childrenOf(node).some(reads)
  // Parsing every function of every job would be slow.
  const uses = (source: string): boolean =>
    keys.some(key => source.includes(key)) && reads(functionProgram(functionSource(source)))
  return (
    keys.length > 0 &&
    closures.some(({ nodes }) => nodes.some(node => node.kind === 'function' && uses(node.source)))
  )
}

function makerOf(fn: Function): PackageReference | undefined {
  if (!makers.has(fn)) makers.set(fn, packageModule(scriptFile(inspector().locate(fn)?.url ?? '')))
  return makers.get(fn)
}

/** Whether the program has defined `Symbol.metadata`, without which standard decorators record no metadata. */
export function hasMetadataSymbol(): boolean {
  return 'metadata' in Symbol
}

/** Whether a copied or registered class has metadata under that symbol. */
export function usesMetadataSymbol(closures: readonly TracedClosure[], { classes }: CaptureOptions): boolean {
  const symbol: unknown = Reflect.get(Symbol, 'metadata')
  if (typeof symbol !== 'symbol') return false
  return [...closures.flatMap(({ trace }) => trace.functions), ...(classes?.keys() ?? [])].some(
    fn => symbol in fn,
  )
}
