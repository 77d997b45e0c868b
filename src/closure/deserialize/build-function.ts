import vm from 'node:vm'
import { ownContext } from '../../base/process/realm.ts'
import { factories } from '../../rows/codec/factory-cache.ts'
import type { Capture, FunctionNode } from '../closure-graph.ts'
import { functionSource } from '../syntax/function-source.ts'
import { threadPackages } from '../packages/packages.ts'
import { registerInlinable } from '../profiles/inlined-functions.ts'
import { registerFunctionMap } from '../source-maps.ts'
import { isObject } from '../value-shape.ts'

/** Sets a captured variable whose value was not ready when the function was built. */
export type Assign = (value: unknown) => void

/** Holds a variable that several functions share. */
export interface Cell {
  $: unknown
}

/** Rewrites a function's source to box these variables: `total` becomes `total.$`. */
export function withCells(source: string, names: readonly string[]): string {
  const { uses } = functionSource(source).free
  const mentions = names.flatMap(
    name => uses.get(name)?.mentions.map(mention => ({ name, ...mention })) ?? [],
  )
  let text = source
  for (const { name, end, isShorthand } of mentions.sort((a, b) => b.end - a.end))
    text = `${text.slice(0, end)}${isShorthand ? `:${name}` : ''}.$${text.slice(end)}`
  return text
}

interface Built {
  made: Function
  assigns: Map<Capture, Assign>
}

/**
 * Compiles one captured function for the deserializer. Each gets its own script, so that it shares no V8 type feedback
 * with others, and its original position, for stack traces. A captured variable becomes a `const`, which V8 can fold,
 * or a `let` if it is assigned or its value is not built yet.
 * @param step Functions with this name and the same text and position reuse one script, and have their own variables.
 */
export function buildFunction(
  node: FunctionNode & { helpers?: ReadonlyMap<string, unknown> },
  id: number,
  values: ReadonlyMap<Capture, unknown>,
  step?: string,
): Built {
  const given = freshName('$c', node)
  const held: unknown[] = []
  const assigned: Capture[] = []
  let self = ''
  let declarations = ''
  for (const capture of node.captures) {
    if (values.has(capture)) {
      declarations += `${capture.assigned ? 'let' : 'const'} ${capture.name}=${given}[${held.length}];`
      held.push(values.get(capture))
    } else if (isSelf(capture, id) && !capture.assigned && node.form === 'expression') self = capture.name
    else {
      declarations += `let ${capture.name};`
      assigned.push(capture)
    }
  }
  for (const [name, helper] of node.helpers ?? []) {
    declarations += `const ${name}=${given}[${held.length}];`
    held.push(helper)
  }
  const { source, importer } = withImporter(node)
  if (importer !== undefined) {
    declarations += `const ${importer}=${given}[${held.length}];`
    held.push((specifier: unknown) => threadPackages().import(String(specifier), node.roots))
  }
  const prefix = `(${given}=>{"use strict";${declarations}`
  const setters = assigned.map(({ name }) => `,${given}=>{${name}=${given}}`).join('')
  const [before, after] = wrapping(node, self)
  const text = `${prefix}${before}${source}${after}${setters}]})`
  const place = node.location && {
    filename:
      node.sourceMap === undefined
        ? node.location.file
        : registerFunctionMap(node.location.file, node.sourceMap),
    lineOffset: node.location.line - 1,
    columnOffset: node.location.column - 1 - prefix.length - before.length,
  }
  const compile = (): unknown => {
    const script = new vm.Script(text, place ?? { filename: 'closure' })
    return ownContext === undefined ? script.runInThisContext() : script.runInContext(ownContext)
  }
  const factory = step === undefined ? compile() : factories.get(JSON.stringify([step, place, text]), compile)
  if (typeof factory !== 'function') throw new TypeError('text that ends its own wrapping')
  const [first, ...assigns] = factory(held) as [unknown, ...Assign[]]
  const made = node.form === 'method' ? methodOf(first) : first
  if (typeof made !== 'function') throw new TypeError('text that is not a function')
  if (step !== undefined && place !== undefined && node.location !== undefined)
    registerInlinable(step, {
      name: nameOf(made),
      source,
      location: { ...node.location, file: place.filename },
    })
  return { made, assigns: new Map(assigned.map((capture, i) => [capture, assigns[i]!])) }
}

/**
 * Replaces `import(…)`, which does not work in a script without a file, with a helper call. The helper's name is as
 * long as the keyword, so source positions are preserved.
 */
function withImporter({ source, form, captures }: FunctionNode): { source: string; importer?: string } {
  if (!/\bimport\b/.test(source)) return { source }
  const { dynamicImports } = functionSource(source).free
  if (dynamicImports.length === 0) return { source }
  const isFree = (name: string): boolean =>
    !source.includes(name) && captures.every(capture => capture.name !== name)
  const importer = IMPORTERS.find(isFree)
  if (importer === undefined) throw new TypeError(`a ${form} that uses every name`)
  let shipped = source
  for (const { start } of dynamicImports) {
    shipped = shipped.slice(0, start) + importer + shipped.slice(start + importer.length)
  }
  return { source: shipped, importer }
}

const IMPORTERS = ['$impor', ...Array.from({ length: 100 }, (_, i) => `$imp${String(i).padStart(2, '0')}`)]

/** Returns the code before and after the source, which opens the result `[function, setter, setter…`. */
function wrapping(node: FunctionNode, self: string): [string, string] {
  if (self !== '') return [`const ${self}=(`, `);return[${self}`]
  if (node.form === 'method') return ['return[{', '}']
  if (node.name === undefined) return ['return[(', ')']
  // An anonymous function is named by the property it is the value of.
  const name = JSON.stringify(node.name).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')
  // V8's profiler misses a computed name, but a literal `__proto__` would set the prototype.
  const key = node.name === '__proto__' ? `[${name}]` : name
  return [`return[{${key}:(`, `)}[${name}]`]
}

/** A class may define `name` as a static member, even as a getter, which must not run. */
function nameOf(made: Function): string {
  const name: unknown = Object.getOwnPropertyDescriptor(made, 'name')?.value
  return typeof name === 'string' ? name : ''
}

function isSelf({ value }: Capture, id: number): boolean {
  return value.kind === 'node' && value.id === id
}

/** Returns the only method, getter or setter of an object literal. */
function methodOf(holder: unknown): unknown {
  const [key] = isObject(holder) ? Reflect.ownKeys(holder) : []
  if (key === undefined) return undefined
  const { value, ...accessors } = { ...Object.getOwnPropertyDescriptor(holder, key) }
  return value ?? accessors.get ?? accessors.set
}

/** Finds a name that does not occur in the source, to avoid shadowing. */
function freshName(wanted: string, node: FunctionNode): string {
  let name = wanted
  while (node.source.includes(name) || node.captures.some(capture => capture.name === name)) name += '$'
  return name
}
