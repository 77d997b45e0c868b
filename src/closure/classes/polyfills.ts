import vm from 'node:vm'
import type { AnyNode } from 'acorn'
import type { TracedClosure } from '../capture/capture.ts'
import { inspector, scriptFile } from '../function-inspector.ts'
import { packageModule, type PackageReference } from '../packages/package-exports.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { functionProgram, functionSource } from '../syntax/function-source.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'

/** A function that a package has added to a built-in, as `reflect-metadata` adds `Reflect.getMetadata`. */
interface Polyfill {
  key: string
  /** The module that defines it. */
  name: PackageReference
}

const BUILT_INS = 'Reflect Object Math JSON Array String Number Promise Map Set WeakMap RegExp Date Iterator'

let holders: { holder: object; standard: ReadonlySet<string> }[] | undefined
const located = new WeakMap<Function, PackageReference | undefined>()

/** Found by their effect, so it does not matter which module or package has imported them. */
function polyfills(): Polyfill[] {
  holders ??= pairWithStandard()
  return holders.flatMap(({ holder, standard }) =>
    Object.getOwnPropertyNames(holder).flatMap(key => {
      const value: unknown = standard.has(key)
        ? undefined
        : Object.getOwnPropertyDescriptor(holder, key)?.value
      const name = typeof value === 'function' ? makerOf(value) : undefined
      return name === undefined ? [] : { key, name }
    }),
  )
}

/** The modules that workers import to get the same polyfills: the program's own bare imports, if it has any. */
export function polyfillModules(modules: readonly OwnModule[]): PackageReference[] {
  const makers = new Map(polyfills().map(({ name }) => [name.place?.root, name]))
  const bare = (makers.size === 0 ? [] : modules).flatMap(module =>
    module.syntax.dependencies.flatMap(({ specifier, isBare }) => {
      const target = isBare ? module.target(specifier) : undefined
      return target?.kind === 'package' && makers.has(target.name.place?.root) ? target.name : []
    }),
  )
  for (const { place } of bare) makers.delete(place?.root)
  return [...new Set([...bare, ...makers.values()])]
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

/** Whether a copied function reads a property with the name of a polyfill. */
export function usesPolyfill(closures: readonly TracedClosure[]): boolean {
  const keys = new Set(polyfills().map(({ key }) => key))
  const reads = (node: AnyNode): boolean => keys.has(memberName(node)) || childrenOf(node).some(reads)
  return (
    keys.size > 0 &&
    closures.some(({ nodes }) =>
      nodes.some(node => node.kind === 'function' && reads(functionProgram(functionSource(node.source)))),
    )
  )
}

function makerOf(fn: Function): PackageReference | undefined {
  if (!located.has(fn)) located.set(fn, packageModule(scriptFile(inspector().locate(fn)?.url ?? '')))
  return located.get(fn)
}

/** Whether the program has defined `Symbol.metadata`, without which standard decorators record no metadata. */
export function hasMetadataSymbol(): boolean {
  return 'metadata' in Symbol
}

/** Whether a copied class has metadata under that symbol. */
export function usesMetadataSymbol(closures: readonly TracedClosure[]): boolean {
  const symbol: unknown = Reflect.get(Symbol, 'metadata')
  return typeof symbol === 'symbol' && closures.some(({ trace }) => trace.functions.some(fn => symbol in fn))
}
