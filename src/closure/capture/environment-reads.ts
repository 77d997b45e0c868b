import type { EnvironmentRead, Node } from '../closure-graph.ts'
import { mentionsIn, type Mention } from '../syntax/mentions.ts'
import { functionProgram, type FunctionSource } from '../syntax/function-source.ts'
import { isObject } from '../value-shape.ts'

/** Placeholder for a computed name, as in `process.env[key]`. */
export const ANY_VARIABLE = ''

const mentions = new WeakMap<FunctionSource, Mention[]>()

/** The environment variables that a function reads through one of its free variables. */
export function variablesRead(source: FunctionSource, name: string, value: unknown): string[] {
  if (value !== process.env && !/\benv\b/.test(source.text)) return []
  const all = mentions.getOrInsertComputed(source, () => mentionsIn(functionProgram(source)))
  return all.flatMap(mention => (mention.name === name ? variableAt(value, mention) : []))
}

/** The environment variable that a reference reads, given the value of its identifier. Runs no user getters. */
export function variableAt(
  value: unknown,
  { members, isChanged }: Pick<Mention, 'members' | 'isChanged'>,
): string[] {
  let holder = value
  for (const member of members) {
    if (holder === process.env) return isChanged ? [] : [member]
    if (holder === globalThis && member === 'process') holder = process
    // While a local task runs, this property is an accessor.
    else if (holder === process && member === 'env') holder = process.env
    else if (member === 'env' || member === 'default') holder = ownMember(holder, member)
    else return []
  }
  return holder === process.env && !isChanged ? [ANY_VARIABLE] : []
}

function ownMember(holder: unknown, member: string): unknown {
  return isObject(holder) ? Object.getOwnPropertyDescriptor(holder, member)?.value : undefined
}

/** Replaces computed names with all environment variables that occur as words in `texts`. */
export function withInferredNames(
  reads: readonly EnvironmentRead[],
  texts: () => string[],
): EnvironmentRead[] {
  const computed = reads.find(({ name }) => name === ANY_VARIABLE)
  if (computed === undefined) return [...reads]
  const words = new Set(texts().flatMap(text => text.match(/\w{2,}/g) ?? []))
  const inferred = Object.keys(process.env).filter(name => words.has(name))
  return [
    ...reads.filter(({ name }) => name !== ANY_VARIABLE),
    ...inferred.map(name => ({ ...computed, name })),
  ]
}

/** The sources of a closure's functions, and its captured strings. */
export function textsOf(nodes: readonly Node[]): string[] {
  return nodes.flatMap(node => {
    const captured = node.kind === 'function' ? node.captures : node.kind === 'object' ? node.properties : []
    const values = node.kind === 'array' ? node.items : captured.map(({ value }) => value)
    const strings = values.flatMap(each =>
      each.kind === 'primitive' && typeof each.value === 'string' ? [each.value] : [],
    )
    return node.kind === 'function' ? [node.source, ...strings] : strings
  })
}

/** The names that have had a warning, by the `envVars` of their context. */
const warned = new WeakMap<object, Set<string>>()

/** Warns about variables that are set in the program but not sent to tasks. TZ is always sent. */
export function environmentWarnings(reads: readonly EnvironmentRead[], envVars: object = {}): string[] {
  return reads
    .filter(({ name }) => name !== 'TZ' && Object.hasOwn(process.env, name) && !Object.hasOwn(envVars, name))
    .map(({ name, place }) => {
      warned.getOrInsertComputed(envVars, () => new Set()).add(name)
      return `${place === '' ? '' : `${place}: `}process.env.${name} is set in the program, but is not sent to tasks; name it in runtimeEnv.envVars`
    })
}

/** Warns, once for each name, about variables that tasks have read but were not sent. @param reads Unvalidated `VariableRead`s. */
export function taskReadWarnings(reads: unknown, envVars: object): string[] {
  return (Array.isArray(reads) ? reads : []).flatMap((read: unknown) => {
    const [name, reader]: unknown[] = Array.isArray(read) ? read : []
    if (typeof name !== 'string' || warned.get(envVars)?.has(name) === true) return []
    const place = typeof reader === 'string' && reader !== '' ? `package ${reader}` : 'in a task'
    return environmentWarnings([{ name, place }], envVars)
  })
}
