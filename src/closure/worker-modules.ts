import { randomUUID } from 'node:crypto'
import type { PackageReference } from './packages/package-exports.ts'

/** The setup that a worker runs before a job's tasks. These types are part of stored plans. */

/** `vite`: the body of the function that Vite's module runner makes of a module. */
export type ModuleFormat = 'module' | 'commonjs' | 'vite'

export type ShippedTarget =
  /** A module of the program, or a data file sent with it, by its URL in the program. */
  | { kind: 'own'; url: string }
  | { kind: 'package'; name: PackageReference }
  /** A module of Shoal, which the worker has itself. */
  | { kind: 'library'; path: string }

export interface ShippedModule {
  /** The URL in the program. */
  url: string
  format: ModuleFormat
  /** The source as the program loaded it, plus accessors for its top-level variables. */
  text: string
  /** What its specifiers resolve to. */
  targets: [specifier: string, target: ShippedTarget][]
}

/** The program's value of a top-level variable, which replaces the worker's. */
export interface VariableCopy {
  url: string
  /** Also the path of a static field, or a name that begins with `STAND_INS`. */
  name: string
  isConstant: boolean
  closure: Uint8Array
}

/** Joins the path of a static field. tsc's exports have a dot in their names already, and are resolved first. */
export const FIELD_SEPARATOR = '.'

/** Ends the name of a copy that has all fields of a constant's instance, as a map. After a dot, 0.8.0 would store it as a field. */
export const ALL_FIELDS = '#'

/** What a constant that workers make themselves must be like. */
export interface ExpectedState {
  url: string
  name: string
  /** The `stateDigest` of the program's value. */
  digest: string
  /** Why the job is refused if a worker has another. */
  reason: string
}

/** What a static field of a package's class must be like. */
export interface ExpectedStatic extends Pick<ExpectedState, 'digest' | 'reason'> {
  name: PackageReference
  /** 0 for a field of that class, 1 for one of its base class, and so on. */
  depth: number
  field: string
}

/** A file or folder of the program that a copied function names. A worker that sees the very same one uses that. */
export interface ProgramPath {
  /** As the function names it: absolute, or relative to the working directory. */
  path: string
  /** Its absolute path in the program, under which the bundle has it. */
  source: string
  /** Its `fileIdentity` in the program. */
  identity: string
  /** Why the job is refused on other workers. Absent if the bundle has a copy. */
  reason?: string
}

/** In plans of 0.8.0 and earlier, marks copies of a module's values, which apply on a worker that cannot load it. */
export const STAND_INS = 'copies of '

export interface EverywhereStep {
  kind: 'everywhere'
  id: string
  /** "main.ts:3" */
  place: string
  /** Identifies the call. If a module that runs on the worker repeats it, the function still runs only once. */
  key: string
  closure: Uint8Array
  copies: VariableCopy[]
  isNeeded: boolean
}

/** If a step without `isNeeded` fails, the job continues with a warning, unless a setting is lost. */
export type ModuleStep =
  | {
      kind: 'module'
      url: string
      isNeeded: boolean
      /** The program has already warned about the module's forbidden side effect. */
      isWarned: boolean
      /** It is needed only for its effects, so it loads under the same limits as a module that is not needed. */
      isOffline?: true
      /** The names of the classes that it runs for. */
      classes?: string[]
      /** How far it must get to make the settings that the job needs. Both count from 1. */
      settingsEnd?: [line: number, column: number]
    }
  /** A bare import. */
  | { kind: 'package'; name: PackageReference }
  | EverywhereStep

export interface WorkerModules {
  /** The id of the program's thread. Local tasks run there, and need no setup. */
  thread: string
  modules: ShippedModule[]
  /** In the program's order. Each runs once in a worker. */
  steps: ModuleStep[]
  copies: VariableCopy[]
  /** Registered classes that are top-level variables of these modules. */
  classes: { id: string; url: string; name: string }[]
  /** The program has defined `Symbol.metadata`. */
  hasMetadataSymbol?: boolean
  /** The environment variables that the top levels may read for what the job uses. */
  variablesRead?: string[]
  paths?: ProgramPath[]
  states?: ExpectedState[]
  statics?: ExpectedStatic[]
  /** Why workers would compute something else than the program. Local tasks are not affected. */
  refusals?: string[]
}

/** A top-level variable of a module, or what an `everywhere` has made. */
export interface ImportedName {
  /** The URL of the module in the program, or the id of the step. */
  from: string
  path: string[]
}

/** The global function with which a shipped module registers the accessors of its variables. */
export const REGISTER = 'shoal.module'

export const THIS_THREAD = randomUUID()

export function everywhereKey(url: string, text: string, calls: Map<string, number>): string {
  const call = `${url} ${text}`
  calls.set(call, (calls.get(call) ?? 0) + 1)
  return `${calls.get(call)} ${call}`
}

export function stepKey(step: ModuleStep): string {
  if (step.kind === 'package') return `${step.name.place?.root}/${step.name.place?.file}`
  return step.kind === 'module' ? step.url : step.id
}
