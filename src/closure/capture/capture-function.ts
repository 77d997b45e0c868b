import { basename, dirname, isAbsolute } from 'node:path'
import { types } from 'node:util'
import { orUndefined } from '../../base/fallbacks.ts'
import {
  builtinReference,
  isStandardGlobal,
  isSerializedByName,
  mockWarning,
  patchedGlobal,
} from '../builtin-references.ts'
import type { CaptureOrigins } from './capture-origins.ts'
import { holdsNearbyPath, nearbyPaths } from './captured-paths.ts'
import { changedBroadcasts } from './changed-broadcasts.ts'
import type { CaptureCursor } from './capture-cursor.ts'
import type {
  Capture,
  CapturedClosure,
  EnvironmentRead,
  FunctionNode,
  Node,
  Property,
  Value,
} from '../closure-graph.ts'
import type { VariableUse } from '../syntax/free-variables.ts'
import { inspector, type InspectedFunction } from '../function-inspector.ts'
import { isFakeClock, readsClock } from './fake-clock.ts'
import { framePositions, locationOf } from './function-location.ts'
import type { FunctionSource } from '../syntax/function-source.ts'
import type { CaptureTrace } from './link-closures.ts'
import { accessOf, type Access } from '../state/access.ts'
import { wasGiven } from '../syntax/given-fields.ts'
import { changesCopy } from '../syntax/mutations.ts'
import { variablesRead } from './environment-reads.ts'
import { assignedExports, isCopiedByMember } from '../imported-values.ts'
import { withNativeImports } from '../program/vite-imports.ts'
import { readsOutside } from './outside-reads.ts'
import { addedKeys, deletedMember } from './own-properties.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { packageName } from '../packages/package-files.ts'
import { importDependency } from '../packages/packages.ts'
import { obstacleReasons } from './refusal.ts'
import { mayReadFiles, relativePaths } from './relative-paths.ts'
import { replacedMembers } from '../replaced-globals.ts'
import { SharedHandle } from '../shared-handle.ts'
import { isMock, isNamespace, isNativeText, isObject, ownConstructor, textOf } from '../value-shape.ts'
import type { ProgramPath } from '../worker-modules.ts'
import type { PackageDependency } from '../package-dependency.ts'

/**
 * Captures one function or class: its source, its properties, and the current values of its *free variables*, which it
 * uses but does not declare. `capture.ts` calls `FunctionCapturer` for each function that it reaches, and receives the
 * values through this interface. A variable that cannot be resolved is refused here, before any task needs it.
 */
export interface CaptureGraph {
  /** The fallback for functions whose global object cannot be found. */
  globals: object | undefined
  /** `runtimeEnv.files`; undefined outside a context. */
  files: readonly string[] | undefined
  value(value: unknown, isOnlyCalled?: boolean): Value
  properties(holder: object, keys: readonly (string | symbol)[], isPrototype?: boolean): Property[]
  /** Captures the exports at these paths as a plain object. */
  exports(namespace: object, paths: readonly string[][]): Value
  read(holder: object, key: string): unknown
  packaged(name: PackageReference, value: object): Node
  /** Captures a value outside this graph, to test whether it is serializable. */
  probe: (value: unknown) => CapturedClosure
}

const MOCK_ADVICE =
  'it is a mock, and tasks run on copies, whose calls it could not record; use a plain function such as `() => 2`, ' +
  'also in the factory of jest.mock() or vi.mock(), and count calls with an accumulator'
const COMPILED_IMPORT_ADVICE =
  'tsc has compiled its import() to require(); import at the top of the file, or set "module": "nodenext" in tsconfig.json'
const GIVEN_FIELD_ADVICE = 'keep the value in a public static field, or pass it as an argument'
const BABEL_IMPORT_ADVICE = 'Babel has compiled its import() to require(); import at the top of the file'

/** The order in which functions were first captured, which is the order of the operator calls. */
const orders = new WeakMap<Function, number>()
let functionsSeen = 0
/** A class or one of its static private fields is being probed. */
let isProbing = false
/** The property in which a function, such as a udf, says why no closure can capture it. */
const REFUSAL = Symbol.for('shoal.captureRefusal')

export class FunctionCapturer {
  readonly packages: PackageDependency[] = []
  readonly environment: EnvironmentRead[] = []
  readonly #viteFolders = new Map<string, string>()
  readonly #graph: CaptureGraph
  readonly #cursor: CaptureCursor
  readonly #origins: CaptureOrigins
  readonly #trace: CaptureTrace

  constructor(graph: CaptureGraph, cursor: CaptureCursor, origins: CaptureOrigins, trace: CaptureTrace) {
    this.#graph = graph
    this.#cursor = cursor
    this.#origins = origins
    this.#trace = trace
  }

  capture(fn: Function): Node {
    const known = this.#cursor.atStart ? undefined : this.#origins.knownName(fn)
    if (known !== undefined) return this.#graph.packaged(known, fn)
    const text = textOf(fn)
    const inspected = inspector().inspect(fn)
    const { bound, location } = inspected
    if (this.#cursor.atStart) this.#cursor.begin(locationOf(fn, location))
    if (bound !== undefined) {
      const [added] = addedKeys(fn, undefined)
      if (added !== undefined)
        this.#refuse(`it is a bound function with the property ${String(added)}; use an arrow function`)
      return {
        kind: 'bound',
        target: this.#cursor.within('.<bound function>', () => this.#graph.value(bound.target)),
        thisArg: this.#cursor.within('.<bound this>', () => this.#graph.value(bound.thisArg)),
        args: bound.args.map((arg, i) =>
          this.#cursor.within(`.<bound argument ${i}>`, () => this.#graph.value(arg)),
        ),
      }
    }
    if (types.isProxy(fn)) this.#refuse('it is a Proxy; capture the function behind it')
    if (REFUSAL in fn) this.#refuse(String(fn[REFUSAL]))
    if (isMock(fn)) this.#refuse(MOCK_ADVICE)
    if (isNativeText(text)) {
      this.#refuse(
        `it is the native function ${fn.name || '(anonymous)'}, which has no name that other peers know`,
      )
    }
    const url = location?.url ?? ''
    const packaged = this.#origins.packaged(fn, url)
    if (packaged !== undefined) return this.#graph.packaged(packaged, fn)
    this.#trace.functions.push(fn)
    const source = this.#origins.parse(fn, withNativeImports(text, this.#viteFolders))
    if (!this.#cursor.atStart) this.#cursor.place = locationOf(fn, location)
    return { ...this.#functionNode(fn, source, inspected), ...framePositions(location, source) }
  }

  #functionNode(fn: Function, source: FunctionSource, { scopes, location }: InspectedFunction): FunctionNode {
    const { uses } = source.free
    const obstacle = uses.has('__vite_ssr_import_meta__') ? 'import.meta' : source.free.obstacle
    if (obstacle !== undefined) this.#refuse(obstacleReasons[obstacle])
    if (uses.has('require') && uses.has('__importStar')) this.#refuse(COMPILED_IMPORT_ADVICE)
    if (uses.has('require') && uses.has('_interopRequireWildcard')) this.#refuse(BABEL_IMPORT_ADVICE)
    this.#cursor.charge(source.text.length + (this.#cursor.place?.file.length ?? 0))
    const roots = new Map<string, string>()
    for (const { specifier } of source.free.dynamicImports) this.#import(specifier, roots)
    const deleted = deletedMember(fn, source)
    if (deleted !== undefined)
      this.#refuse(`its member ${deleted} was deleted, and its text would bring that back`)
    const realm = scopes.find(scope => scope.type === 'Global')?.variables
    if (realm !== undefined && realm !== globalThis) this.#origins.addRealm(realm)
    if (!orders.has(fn)) orders.set(fn, ++functionsSeen)
    const holder = this.#trace.holders.get(fn)
    const node = this.#trace.ids.get(fn) ?? 0
    const user = {
      fn,
      node,
      location,
      order: orders.get(fn) ?? 0,
      holder: typeof holder === 'function' ? undefined : holder,
    }
    const captures: Capture[] = []
    const values = new Map<string, unknown>()
    let readsFiles = false
    for (const [name, use] of uses) {
      this.#cursor.within(name, () => {
        const at = scopes.findIndex(({ type, variables }) => type !== 'Global' && name in variables)
        const variables = scopes[at]?.variables ?? this.#globalsWith(name, use, source, realm)
        if (variables === undefined) {
          if (/^(process|global|globalThis)$/.test(name))
            this.#recordEnvironment(source, name, Reflect.get(globalThis, name))
          return
        }
        const value = this.#readVariable(variables, name)
        this.#recordEnvironment(source, name, value)
        values.set(name, value)
        readsFiles ||= mayReadFiles(value, use)
        if (location !== undefined && this.#holdsPath(name, use, value, location.url))
          this.#addPaths(nearbyPaths(fn, location, this.#graph.files ?? []))
        const access = use.assigned || use.mutations.length > 0 ? accessOf(source, name) : undefined
        const site = {
          ...user,
          capture: captures.length,
          scopes: at < 0 ? [] : scopes.slice(at),
          refuse: this.#cursor.refusalHere(),
        }
        if (
          name === 'exports' &&
          use.mutations.some(({ path }) => path.length === 0) &&
          isNamespace(name, value)
        )
          assignedExports.add(value)
        if (isCopiedByMember(name, value)) {
          for (const member of [...use.members].filter(each => each in value))
            this.#trace.variables.push({
              ...site,
              name: member,
              value: this.#graph.read(value, member),
              assigned: false,
              isMember: true,
            })
        } else if (!use.early)
          this.#trace.variables.push({
            ...site,
            name,
            value,
            assigned: use.assigned,
            isMember: false,
            access,
          })
        const broadcasts = changedBroadcasts(source, name, value)
        for (const broadcast of broadcasts) broadcast.markChanged()
        if (broadcasts.length > 0) this.#warnOfChange(name, use)
        captures.push(this.#captured(name, use, value, access))
      })
    }
    const { files } = this.#graph
    if (readsFiles && files !== undefined) this.#addPaths(relativePaths(source, values, files))
    this.#superclass(fn, source, captures)
    const properties = [
      ...this.#graph.properties(fn, addedKeys(fn, source)),
      ...this.#privateStatics(fn, source),
    ]
    const prototype = this.#prototypeOf(fn, source)
    const hasState =
      properties.length > 0 || prototype !== undefined || captures.some(({ assigned }) => assigned)
    if (hasState || source.type === 'class' || source.free.usesItself) this.#trace.stateful.add(fn)
    return {
      kind: 'function',
      source: source.text,
      form: source.form,
      name: source.named || typeof fn.name !== 'string' || fn.name === '' ? undefined : fn.name,
      captures,
      properties,
      prototype,
      ...(roots.size > 0 && { roots }),
      location: undefined,
    }
  }

  /** A field that is not copied keeps what its initializer gives on the worker. */
  #privateStatics(type: Function, { privateStatics }: FunctionSource): Property[] {
    if (privateStatics.size === 0 || isProbing) return []
    const whole = this.#probe(type)
    // Any member may have put a secret into any field.
    const mayHoldSecrets = whole === undefined || readsOutside(whole)
    return inspector()
      .privateFields(type)
      .flatMap(([name, value]) => {
        if (!privateStatics.has(name)) return []
        const key = privateStatics.get(name)
        if (!mayHoldSecrets && key !== undefined && this.#probe(value) !== undefined)
          return { key, hidden: true, value: this.#cursor.within(`.${name}`, () => this.#graph.value(value)) }
        const why = mayHoldSecrets
          ? 'may hold a secret of the environment, a file or a package'
          : 'cannot be copied'
        if (wasGiven(textOf(type), name, value))
          this.#refuse(`the program has set ${type.name}.${name}, which ${why}; ${GIVEN_FIELD_ADVICE}`)
        this.#cursor.warn(`${type.name}.${name} ${why}, so it starts again on the executing peer`)
        return []
      })
  }

  /** Captures a value without any static private fields, since it may lead back to their class. Undefined if it is refused. */
  #probe(value: unknown): CapturedClosure | undefined {
    isProbing = true
    const closure = orUndefined(() => this.#graph.probe(value))
    isProbing = false
    return closure
  }

  /** Checks the specifier of an `import()`. Executors can resolve packages, but not the user's local files. */
  #import(specifier: string | undefined, roots: Map<string, string>): void {
    if (specifier === undefined || /^(\/|file:)/.test(specifier)) {
      this.#cursor.warn(
        'import() of a name that is computed, or of a path, is resolved on the executing peer',
      )
    } else if (/^\.{0,2}\/|^\.{1,2}$|^#/.test(specifier)) {
      this.#refuse(
        `it calls import('${specifier}'), which names a file beside this one; ` +
          'import it at the top of the file, and what the function uses of it is serialized with the closure',
      )
    } else if (!/^(node|data):/.test(specifier) && process.getBuiltinModule(specifier) === undefined) {
      const name =
        packageName(specifier) ?? this.#refuse(`it calls import('${specifier}'), which names no package`)
      const file = this.#cursor.place?.file
      const directory = file === undefined || !isAbsolute(file) ? process.cwd() : dirname(file)
      const need = importDependency(name, this.#viteFolders.get(name) ?? directory)
      this.packages.push(need)
      if (need.root !== undefined) roots.set(name, need.root)
    }
  }

  #recordEnvironment(source: FunctionSource, variable: string, value: unknown): void {
    const { place: at } = this.#cursor
    for (const name of variablesRead(source, variable, value))
      this.environment.push({ name, place: at === undefined ? '' : `${basename(at.file)}:${at.line}` })
  }

  #holdsPath(name: string, { paths }: VariableUse, value: unknown, url: string): boolean {
    if (!isCopiedByMember(name, value)) return [[], ...paths].some(path => holdsNearbyPath(value, path, url))
    return paths.some(
      ([member = '', ...rest]) =>
        member in value && holdsNearbyPath(this.#graph.read(value, member), rest, url),
    )
  }

  #addPaths(paths: readonly ProgramPath[]): void {
    for (const each of paths) {
      if (this.#trace.paths.some(({ path }) => path === each.path)) continue
      this.#trace.paths.push(each)
      // Only a worker on another machine refuses the job.
      if (each.reason !== undefined) this.#cursor.warn(each.reason)
    }
  }

  #superclass(fn: Function, { superclass }: FunctionSource, captures: Capture[]): void {
    if (superclass === undefined) return
    const captured = captures.find(({ name }) => name === superclass)
    if (captured !== undefined) captured.early = true
    else {
      const parent: unknown = Object.getPrototypeOf(fn)
      const value = this.#cursor.within(superclass, () => this.#graph.value(parent))
      captures.push({ name: superclass, value, assigned: false, early: true })
    }
  }

  /** Finds the global object that holds a user-defined global; undefined if the executor provides the variable. */
  #globalsWith(
    name: string,
    use: VariableUse,
    source: FunctionSource,
    realm: object | undefined,
  ): object | undefined {
    for (const globals of [realm, this.#graph.globals, globalThis]) {
      if (globals === undefined || !(name in globals)) continue
      if (isFakeClock(globals, name)) {
        if (readsClock(use, source)) this.#cursor.warn(mockWarning(`the clock of ${name}`, 'the time'))
        return undefined
      }
      if (!isSerializedByName(name, globals, this.#graph.probe, this.#cursor)) return globals
      const patched = patchedGlobal(name, globals, use, this.#graph.probe)
      if (patched !== undefined) return { [name]: patched }
      for (const member of replacedMembers(globals, name, use.members))
        this.#cursor.warn(
          `the program has replaced ${name}.${member}, but tasks on peers use the original; capture the replacement`,
        )
      return undefined
    }
    if (use.typeofOnly || isStandardGlobal(name)) return undefined
    return this.#refuse(
      use.early
        ? 'it is used only while the class is defined, so V8 has discarded it; use it in a method, too'
        : 'no variable of that name can be seen from the function; declare or import it',
    )
  }

  #readVariable(variables: object, name: string): unknown {
    try {
      return Reflect.get(variables, name)
    } catch (error) {
      return this.#refuse('it has no value yet; call the operator after its declaration', error)
    }
  }

  #captured(name: string, use: VariableUse, value: unknown, access: Access | undefined): Capture {
    const isCopied = (part: object): boolean =>
      !types.isProxy(part) && !(part instanceof SharedHandle) && this.#origins.reference(part) === undefined
    const isChanged = use.assigned || use.mutations.some(mutation => changesCopy(value, mutation, isCopied))
    if (isChanged && access?.isCache !== true) this.#warnOfChange(name, use)
    for (const path of [[], ...use.paths]) {
      const mocked = mockOn(value, path)
      if (mocked !== undefined) this.#cursor.warn(mockWarning([name, ...mocked].join('.')))
    }
    const shipped = isCopiedByMember(name, value)
      ? this.#module(value, use)
      : this.#graph.value(value, use.onlyCalled)
    return { name, value: shipped, assigned: use.assigned, early: use.early }
  }

  #warnOfChange(name: string, { assigned }: VariableUse): void {
    this.#cursor.warn(
      `${assigned ? 'assigning' : 'modifying'} ${name} changes a copy: changes stay on the executing peer; use reduce() or an accumulator`,
    )
  }

  /** Captures only the exports that the function uses, because the others may not be serializable. */
  #module(namespace: object, use: VariableUse): Value {
    // A built-in module has no `default`.
    const module =
      types.isProxy(namespace) || use.members.has('default') ? undefined : this.#builtinModule(namespace)
    if (module !== undefined || use.whole) return module ?? this.#graph.value(namespace)
    // Each function gets its own object, because another may use other members.
    return this.#graph.exports(namespace, use.paths)
  }

  /** `import * as fs from 'node:fs'`: the namespace object's default is the module itself. */
  #builtinModule(namespace: object): Value | undefined {
    if (!('default' in namespace)) return undefined
    const module: unknown = this.#graph.read(namespace, 'default')
    if (!isObject(module) || types.isProxy(module)) return undefined
    const reference = builtinReference(module, [])
    return reference?.kind === 'builtin' && reference.path.length === 0 ? reference : undefined
  }

  /**
   * Captures methods added to or replaced on `F.prototype`, and manual inheritance. Members of the class body are part
   * of the source.
   */
  #prototypeOf(fn: Function, source: FunctionSource): FunctionNode['prototype'] {
    if (source.type !== 'function' && source.type !== 'class') return undefined
    const prototype: unknown = Object.getOwnPropertyDescriptor(fn, 'prototype')?.value
    if (!isObject(prototype)) return undefined
    return this.#cursor.within('.prototype', () => {
      if (ownConstructor(prototype) !== fn) return { kind: 'replaced', value: this.#graph.value(prototype) }
      const properties = this.#graph.properties(prototype, addedKeys(prototype, source), true)
      const parent = Object.getPrototypeOf(prototype) as object | null
      const base: unknown = source.superclass === undefined ? undefined : Object.getPrototypeOf(fn).prototype
      const inherits =
        base === undefined
          ? parent === null || this.#origins.builtinPrototype(parent) !== 'Object'
          : parent !== base
      if (!inherits) return properties.length === 0 ? undefined : { kind: 'extended', parts: { properties } }
      return { kind: 'extended', parts: { proto: this.#graph.value(parent), properties } }
    })
  }

  #refuse(reason: string, cause?: unknown): never {
    return this.#cursor.refuse(reason, cause)
  }
}

/** The part of a property path that leads to a mock. A mock that would be copied is refused later. */
function mockOn(value: unknown, path: readonly string[]): string[] | undefined {
  if (isMock(value)) return []
  const [key, ...rest] = path
  if (key === undefined || !isObject(value) || types.isProxy(value) || types.isModuleNamespaceObject(value))
    return undefined
  const below = mockOn(Object.getOwnPropertyDescriptor(value, key)?.value, rest)
  return below && [key, ...below]
}
