import { invalidOption } from '../base/errors.ts'
import { nameDistance } from '../base/name-distance.ts'
import { getOrInsert } from '../base/maps.ts'
import { directCaller } from './call-site.ts'

/** Warns of options that a public function does not have. They are no error: released programs may pass them. */

export type Warn = (text: string) => void

/** The names of an options type, as a value. Use it with `satisfies`. An option that has options itself lists these. */
export type OptionNames<Options> = Record<keyof Options, object | string | true>

/** Where a method takes its options, and their names. For a reduction also the method that takes a start value. */
export type OptionsRule = readonly [position: number, names: object, withStartValue?: string]

/** A rule for each method whose last parameter is options: the compiler misses none, and checks position and names. */
export type OptionsRules<Methods> = {
  [Name in keyof Methods as [RuleOf<Methods[Name]>] extends [never] ? never : Name]: RuleOf<Methods[Name]>
}

type RuleOf<Method> = Method extends (this: never, ...given: infer Given) => unknown
  ? Required<Given> extends [...infer Before, infer Last]
    ? RuleAt<Before['length'], Exclude<Last, number | undefined>>
    : never
  : never

type RuleAt<Position, Options> = string extends keyof Options
  ? never
  : unknown extends Options
    ? never
    : {} extends Options
      ? readonly [Position, OptionNames<Options>, string?]
      : never

/** Options, a number, or nothing: what `textFile` takes. */
export const OR_A_NUMBER = Symbol('a number stands for an option')

export function emitWarning(text: string): void {
  process.emitWarning(text, 'ShoalWarning')
}

/** Has the methods of a prototype or an instance check their options. They then get only those that they know. */
export function checkOptionsOf<Methods extends object>(
  target: Methods,
  rules: NoInfer<OptionsRules<Methods>> & Readonly<Record<string, OptionsRule>>,
  warnOf: (self: NoInfer<Methods>) => Warn,
): Methods {
  for (const [name, rule] of Object.entries<OptionsRule>(rules)) checkArguments(target, name, [rule], warnOf)
  return target
}

/** Has one method check its options, with a rule for each of its arguments that has options. */
export function checkArguments<Methods extends object>(
  target: Methods,
  name: string,
  rules: readonly OptionsRule[],
  warnOf: (self: Methods) => Warn,
): void {
  const method: unknown = Reflect.get(target, name)
  if (typeof method !== 'function') throw new TypeError(`there is no method ${name}`)
  const value = function (this: Methods, ...given: unknown[]): unknown {
    for (const rule of rules) {
      const [position, names] = rule
      const options = given[position]
      const mistakes = mistakesIn(options, rule)
      // Shoal itself passes wider options on to narrower methods.
      const at = mistakes.length === 0 ? undefined : directCaller(value)
      if (at === undefined) continue
      warnOnce(name, at, mistakes, warnOf(this))
      given[position] = isOptions(options) ? known(options, names) : undefined
    }
    return Reflect.apply(method, this, given)
  }
  Object.defineProperty(value, 'name', { value: name })
  Object.defineProperty(target, name, { value, writable: true, configurable: true })
}

/** Checks the options of one call. @param at Where the user called it; undefined when Shoal did, and then nothing is checked. */
export function checkOptions(
  name: string,
  at: string | undefined,
  options: unknown,
  names: object,
  warn: Warn = emitWarning,
): void {
  if (at === undefined) return
  if (typeof warn !== 'function') throw invalidOption('onWarning', 'it must be a function')
  warnOnce(name, at, mistakesIn(options, [0, names]), warn)
}

/** Whether a value has nothing but valid options, like `batch.txn` without its spread. */
function holdsOptions(value: unknown, names: object): boolean {
  const keys = isOptions(value) ? Object.keys(value) : []
  return keys.length > 0 && keys.every(key => Object.hasOwn(names, key))
}

/** The warnings that each listener has had, so that a call in a loop warns once. */
const warned = new WeakMap<Warn, Set<string>>()

function warnOnce(name: string, at: string, mistakes: readonly string[], warn: Warn): void {
  const before = getOrInsert(warned, warn, () => new Set())
  for (const mistake of mistakes) {
    const text = `${name}()${at === '' ? '' : ` at ${at}`}: ${mistake}`
    if (!before.has(text)) warn(text)
    before.add(text)
  }
}

function mistakesIn(options: unknown, [, names, withStartValue]: OptionsRule): string[] {
  if (options === undefined || (typeof options === 'number' && OR_A_NUMBER in names)) return []
  const valid = Object.keys(names)
  // An AbortController is as good as `{ signal }`.
  const hasKnown = typeof options === 'object' && options !== null && valid.some(name => name in options)
  if (withStartValue !== undefined) {
    const advice = `it takes no start value; use ${withStartValue}(zero, fn)`
    if (!hasKnown && !isMisspelt(options, valid)) return [`${described(options)} is ignored: ${advice}`]
    if (isOptions(options))
      return unknownIn(options, names, '').map(text => `${text} If this is a start value: ${advice}`)
  }
  if (isOptions(options)) return unknownIn(options, names, '')
  if (hasKnown) return []
  const expected =
    valid.length === 0 ? 'it takes no further argument' : `options are an object with ${valid.join(', ')}`
  return [`${described(options)} is ignored: ${expected}`]
}

function unknownIn(options: object, names: object, prefix: string): string[] {
  return Object.entries(options).flatMap(([name, value]: [string, unknown]) => {
    if (!Object.hasOwn(names, name)) {
      const advice = holdsOptions(value, names)
        ? `Spread its fields into the options, as in { ...${name} }.`
        : (placeOf(name, names, prefix) ?? suggestion(name, Object.keys(names), prefix))
      return [`the unknown option "${prefix}${name}" is ignored. ${advice}`]
    }
    const inner: unknown = Reflect.get(names, name)
    return isOptions(inner) && isOptions(value) ? unknownIn(value, inner, `${prefix}${name}.`) : []
  })
}

/** Advice for an option that belongs inside another. */
function placeOf(name: string, names: object, prefix: string): string | undefined {
  const outer = Object.entries(names).find(([, inner]) => isOptions(inner) && Object.hasOwn(inner, name))
  return outer && `It belongs in "${prefix}${outer[0]}".`
}

function isOptions(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]'
}

function known(options: object, names: object): object {
  const present = Object.keys(names).filter(name => name in options)
  return Object.fromEntries(present.map(name => [name, Reflect.get(options, name)]))
}

/** Names the kind and not the value, which may differ in each round of a loop. */
function described(value: unknown): string {
  if (value === null) return 'null'
  if (typeof value !== 'object') return `the ${typeof value}`
  return isOptions(value)
    ? 'the object'
    : `the ${Object.prototype.toString.call(value).slice('[object '.length, -1)}`
}

function isMisspelt(options: unknown, valid: readonly string[]): boolean {
  const isClose = (name: string): boolean => valid.some(each => nameDistance(name, each) <= 1 / 3)
  return isOptions(options) && Object.keys(options).some(isClose)
}

function suggestion(name: string, valid: readonly string[], prefix: string): string {
  const [nearest] = valid.toSorted((a, b) => nameDistance(name, a) - nameDistance(name, b))
  if (nearest === undefined) return 'It takes no options.'
  const others = nameDistance(name, nearest) > 1 / 2 ? ` All names: ${valid.join(', ')}.` : ''
  return `The nearest valid name is "${prefix}${nearest}".${others}`
}
