import { randomUUID } from 'node:crypto'
import type { PackageName } from './packages/package-exports.ts'

/** What a worker does before the tasks of a job, and what closures find there by name. */

/** `vite`: the body of the function that Vite's module runner makes of a module. */
export type ModuleFormat = 'module' | 'commonjs' | 'vite'

export type ShippedTarget =
  /** An own module, or a data file in the bundle, by its URL in the program. */
  | { kind: 'own'; url: string }
  | { kind: 'package'; name: PackageName }
  /** A module of Shoal, which the worker has itself. */
  | { kind: 'library'; path: string }

export interface ShippedModule {
  /** In the program. */
  url: string
  format: ModuleFormat
  /** As the program has loaded it, and with accessors for its top-level variables. */
  text: string
  /** What its specifiers stand for. */
  targets: [specifier: string, target: ShippedTarget][]
}

/** The program's value of a top-level variable, which replaces the worker's. */
export interface VariableCopy {
  url: string
  name: string
  isConstant: boolean
  closure: Uint8Array
}

export interface EverywhereStep {
  kind: 'everywhere'
  id: string
  /** "main.ts:3" */
  place: string
  /** Equal to that of the same call in a module that runs on the worker, so that only one of the two runs. */
  key: string
  closure: Uint8Array
  copies: VariableCopy[]
  isNeeded: boolean
}

/** Where a step that is not needed fails, the job goes on with a warning. */
export type ModuleStep =
  /** `isWarned`: the program has warned already that it will be stopped. */
  | { kind: 'module'; url: string; isNeeded: boolean; isWarned: boolean }
  /** A bare import. */
  | { kind: 'package'; name: PackageName }
  | EverywhereStep

export interface WorkerModules {
  /** The thread that has all this already, and in which local tasks run. */
  thread: string
  modules: ShippedModule[]
  /** In the program's order. Each runs once in a worker. */
  steps: ModuleStep[]
  copies: VariableCopy[]
  /** Declared classes for which a module that runs has a variable. */
  classes: { id: string; url: string; name: string }[]
}

/** A top-level variable of a module, or what an `everywhere` has made. */
export interface ImportedName {
  /** The URL of the module in the program, or the id of the step. */
  from: string
  path: string[]
}

/** The global function through which a shipped module hands over the accessors of its variables. */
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
