import { orUndefined } from '../../base/fallbacks.ts'
import type { ClosureScope, InspectedLocation } from '../function-inspector.ts'
import type { Access } from '../state/access.ts'
import { ScriptSyntax, type Declaration } from '../syntax/script-syntax.ts'
import { textOf } from '../value-shape.ts'

/**
 * Determines which captured variables are the same binding, so that `linkClosures` can make functions share them on a
 * worker too. The inspector returns only copies of scopes, so a variable is identified by its declaration, and each
 * *activation* (one execution of a scope) by its values and functions. It refuses the cases that it finds
 * ambiguous.
 */

/** One function's use of a variable that it does not declare. */
export interface VariableSite {
  fn: Function
  name: string
  value: unknown
  assigned: boolean
  /** From the scope that has the variable outwards; none for a global. */
  scopes: readonly ClosureScope[]
  location: InspectedLocation | undefined
  /** The object through which the function was reached, if any. */
  holder: object | undefined
  /** The function's rank in the order of first capture. */
  order: number
  /** The function reads it as a member of `import * as`. */
  isMember: boolean
  /** Absent if the function only reads the variable. */
  access?: Access | undefined
  /** @throws CLOSURE_REFUSED */
  refuse(reason: string): never
}

/** Scopes that run once. The cells of a REPL share a `with` block. */
const TOP_LEVEL = /^(Module|Script|Global|With Block)$/

const UNCERTAIN =
  'several functions use and assign it, and it is not certain which of them mean the same variable; ' +
  'hold the state in an object, as in const state = { count: 0 }'

/**
 * Returns the variables that several functions use and at least one assigns, each as a list of its uses.
 * @throws CLOSURE_REFUSED if that is ambiguous
 */
export function sharedVariables<Site extends VariableSite>(sites: readonly Site[]): Site[][] {
  const assigned = sites.filter(site => site.assigned)
  if (assigned.length === 0) return []
  const variables = Map.groupBy(sites, ({ name }) => name)
    .values()
    .filter(named => named.some(site => site.assigned))
    .flatMap(named =>
      partition(
        named.filter(site => !site.isMember),
        mayBeSameBinding,
      ),
    )
    .filter(uses => uses.some(site => site.assigned))
    .flatMap(uses => byDeclaration(uses, sites))
    .toArray()
  const exported = variables.filter(([first]) => first !== undefined && isOfModule(first))
  for (const site of sites)
    if (!site.assigned && (site.isMember || isOfModule(site))) exporterOf(site, exported)?.push(site)
  return variables.filter(uses => uses.some(site => site.assigned) && hasSeveralFunctions(uses))
}

/** Two copies of one scope have the same values, and so have all scopes around it. */
function mayBeSameBinding(left: VariableSite, right: VariableSite): boolean {
  if (!Object.is(left.value, right.value)) return false
  if (isGlobal(left) || isGlobal(right)) return left.scopes[0]?.type === right.scopes[0]?.type
  if (left.location?.scriptId !== right.location?.scriptId || left.scopes.length !== right.scopes.length)
    return false
  return left.scopes.every(({ type, variables }, i) => {
    const other = right.scopes[i]
    if (type !== other?.type) return false
    return TOP_LEVEL.test(type) || hasSameValues(variables, other.variables)
  })
}

function hasSameValues(left: object, right: object): boolean {
  return Object.keys(left).every(name => Object.is(valueIn(left, name), valueIn(right, name)))
}

function valueIn(variables: object, name: string): unknown {
  // It throws if the variable is uninitialized.
  return orUndefined(() => Reflect.get(variables, name))
}

function byDeclaration<Site extends VariableSite>(uses: Site[], all: readonly VariableSite[]): Site[][] {
  const type = uses[0]?.scopes[0]?.type ?? 'Global'
  if (!hasSeveralFunctions(uses) || TOP_LEVEL.test(type)) return [uses]
  const declared = uses.map(use => {
    const { name, location, fn } = use
    const syntax = location && ScriptSyntax.of(location.scriptId)
    if (location === undefined || syntax === undefined) return use.refuse(UNCERTAIN)
    return { use, ...syntax.declaration(name, location, textOf(fn).length), call: factoryCall(use, all) }
  })
  return [...Map.groupBy(declared, ({ scope }) => scope).values()]
    .flatMap(byActivation)
    .map(run => run.map(({ use }) => use))
}

interface FactoryCall {
  node: object
  /** The functions in the scope that holds its results. They tell the rounds of a loop apart. */
  functions: object
}

function isSameCall({ call: left }: Declared, { call: right }: Declared): boolean {
  return left?.node === right?.node && hasSameValues(left?.functions ?? {}, right?.functions ?? {})
}

/** The factory call that returned this use's function, if a declaration shows it: `const next = counter()`. */
function factoryCall(use: VariableSite, all: readonly VariableSite[]): FactoryCall | undefined {
  const named = all.find(({ value, isMember }) => value === use.fn && !isMember)
  if (named?.location === undefined) return undefined
  const { name, location, fn } = named
  const call = ScriptSyntax.of(location.scriptId)?.declaration(name, location, textOf(fn).length).madeBy
  if (call?.callee.type !== 'Identifier' || use.scopes[0]?.type !== `Closure (${call.callee.name})`)
    return undefined
  const { variables = {} } = named.scopes[0] ?? {}
  const values = Object.keys(variables).map(each => [each, valueIn(variables, each)])
  return {
    node: call,
    functions: Object.fromEntries(values.filter(([, value]) => typeof value === 'function')),
  }
}

type Declared = Declaration & { use: VariableSite; call: FactoryCall | undefined }

/** Groups the uses of one declaration by the activation of its scope, such as a factory call, that created them. */
function byActivation<Use extends Declared>(uses: Use[]): Use[][] {
  if (!uses.some(({ repeats }) => repeats) || !uses.some(({ use }) => use.assigned)) return [uses]
  const calls = uses.every(({ call }) => call !== undefined) ? partition(uses, isSameCall) : undefined
  if (calls !== undefined && !calls.some(spansActivations)) return calls
  if (!spansActivations(uses)) return mayBeOfTwoCalls(uses) ? uses[0]!.use.refuse(UNCERTAIN) : [uses]
  const functions = [...Map.groupBy(uses, ({ use }) => use.fn).values()]
  const sites = new Set(uses.map(({ site }) => site)).size
  if (sites === 1) return functions
  const holders = Map.groupBy(uses, ({ use }) => use.holder)
  if (!holders.has(undefined) && !holders.values().some(spansActivations)) return [...holders.values()]
  // Inline arguments of operators are captured in the order in which they were created.
  const ordered = functions.sort(([left], [right]) => (left?.use.order ?? 0) - (right?.use.order ?? 0))
  const runs = Array.from({ length: functions.length / sites }, (_, run) =>
    ordered.slice(run * sites, (run + 1) * sites).flat(),
  )
  const isRegular =
    uses.every(({ isArgument, isMadeOnce }) => isArgument && isMadeOnce) && functions.length % sites === 0
  return isRegular && !runs.some(spansActivations) ? runs : (uses[0]?.use.refuse(UNCERTAIN) ?? [])
}

/** Whether a factory has returned several of the functions, or made them in a loop, and nothing shows that it has done so in one call. */
function mayBeOfTwoCalls(uses: readonly Declared[]): boolean {
  const isOfLoop = uses.some(({ isMadeOnce }) => !isMadeOnce) && mayMixCalls(uses)
  const returned = uses.filter(({ isReturned }) => isReturned || isOfLoop).map(({ use }) => use)
  const [first] = returned
  if (first === undefined || !hasSeveralFunctions(returned)) return false
  if (isOfOnlyCall(uses[0]!)) return false
  if (first.holder !== undefined && returned.every(({ holder }) => holder === first.holder)) return false
  // Scopes with equal values are one if a value is a function that the call has made.
  const { variables = {} } = first.scopes[0] ?? {}
  return !Object.keys(variables).some(name => uses.some(({ use }) => use.fn === valueIn(variables, name)))
}

/** Whether the script evidently runs the variable's scope several times. It does no harm if its calls share a cache. */
function mayMixCalls(uses: readonly Declared[]): boolean {
  if (uses.every(({ use }) => !use.assigned || use.access?.isCache === true)) return false
  const { use, scope } = uses[0]!
  return ScriptSyntax.of(use.location?.scriptId ?? '')?.isCalledRepeatedly(scope) === true
}

/** Other scripts can call the functions of a REPL's cell, so only a file shows all calls. */
function isOfOnlyCall({ use: { location, scopes }, scope }: Declared): boolean {
  if (!location?.url.startsWith('file:') || scopes.some(({ type }) => type === 'With Block')) return false
  return ScriptSyntax.of(location.scriptId)?.runsOnce(scope) === true
}

/** Whether two of the functions must come from different activations of the scope. */
function spansActivations(uses: readonly Declared[]): boolean {
  const once = uses.filter(({ isMadeOnce }) => isMadeOnce)
  return new Set(once.map(({ use }) => use.fn)).size > new Set(once.map(({ site }) => site)).size
}

/** Finds the variable of another module that a function has imported, among those that are assigned. */
function exporterOf<Site extends VariableSite>(site: Site, variables: readonly Site[][]): Site[] | undefined {
  const { location } = site
  const equal = variables.filter(
    ([first]) => Object.is(first?.value, site.value) && first?.location?.scriptId !== location?.scriptId,
  )
  if (equal.length === 0 || location === undefined) return undefined
  const imported = site.isMember
    ? { exported: site.name, specifier: '' }
    : ScriptSyntax.of(location.scriptId)?.importOf(site.name)
  if (imported === undefined) return undefined
  const exporting = equal.filter(
    ([first]) =>
      first?.location !== undefined &&
      ScriptSyntax.of(first.location.scriptId)?.localOf(imported.exported) === first.name,
  )
  if (exporting.length === 0) return undefined
  if (site.isMember)
    site.refuse(
      `a function of its module assigns it; import it by name, as in import { ${site.name} }, or read it through a function`,
    )
  const path = URL.parse(imported.specifier, location.url)?.pathname
  const direct = exporting.find(
    ([first]) => withoutExtension(URL.parse(first?.location?.url ?? '')?.pathname) === withoutExtension(path),
  )
  // Behind a re-export, it could be any variable with this name and value.
  return (
    direct ??
    site.refuse(
      `it is not certain which module's ${imported.exported} it is, and a function assigns that; import it from the module that declares it`,
    )
  )
}

/** TypeScript lets `./count.js` mean `./count.ts`. */
function withoutExtension(path: string | undefined): string | undefined {
  return path?.replace(/\.[cm]?[jt]s$/, '')
}

/** Whether all scripts see the same variable. */
function isGlobal(site: VariableSite): boolean {
  return !isOfModule(site) && TOP_LEVEL.test(site.scopes[0]?.type ?? 'Global')
}

function isOfModule({ scopes }: VariableSite): boolean {
  return scopes[0]?.type === 'Module'
}

function hasSeveralFunctions(uses: readonly VariableSite[]): boolean {
  return uses.some(({ fn }) => fn !== uses[0]?.fn)
}

function partition<T>(items: readonly T[], isAlike: (left: T, right: T) => boolean): T[][] {
  const parts: [T, ...T[]][] = []
  for (const item of items) {
    const part = parts.find(([first]) => isAlike(first, item))
    if (part === undefined) parts.push([item])
    else part.push(item)
  }
  return parts
}
