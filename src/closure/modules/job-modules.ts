import type { CaptureOptions, TracedClosure } from '../capture/capture.ts'
import { environmentWarnings } from '../capture/environment-reads.ts'
import { usesMetadataSymbol, usesPolyfill } from '../classes/polyfills.ts'
import type { PackageDependency } from '../package-dependency.ts'
import { stepKey, THIS_THREAD, type VariableCopy, type WorkerModules } from '../worker-modules.ts'
import { CaptureGroup, recordJobSources, type FunctionToCapture } from './capture-group.ts'
import { captureWithClasses } from './capture-with-classes.ts'
import { currentSetup, everywhereCalls } from './everywhere.ts'
import { ModulePlanner, type JobModules } from './module-planner.ts'

export type { JobModules }

export interface CapturedJob {
  closures: TracedClosure[]
  /** Undefined when workers have nothing to run first. */
  modules: JobModules | undefined
  /** Warnings about modules. Each closure carries those about its function. */
  warnings: string[]
}

/**
 * Captures one function, which may take values from modules. Its warnings include those about environment variables.
 * @throws CLOSURE_REFUSED
 */
export function captureFunction(fn: Function, options: CaptureOptions): TracedClosure {
  const closure = new CaptureGroup().captureAll([{ fn, options }], options)[0]!
  if (closure.packages.length > 0) recordJobSources([closure])
  closure.warnings.push(...new Set(environmentWarnings(closure.environment, options.runtimeEnv?.envVars)))
  return closure
}

/**
 * Captures the functions of an action, and finds the modules that workers must run for them.
 * @param declared The packages of the declared classes.
 * @throws CLOSURE_REFUSED
 */
export function captureJob(
  functions: readonly FunctionToCapture[],
  options: CaptureOptions,
  declared: readonly PackageDependency[],
): CapturedJob {
  const hasSetup = declared.length > 0 || everywhereCalls.length > 0
  const { group, closures } = captureWithClasses(functions, options, currentSetup(options))
  const isPlain =
    !hasSetup &&
    group.modules.size + group.classModules.size === 0 &&
    closures.every(({ packages, trace }) => packages.length + trace.paths.length === 0) &&
    !usesPolyfill(closures) &&
    !usesMetadataSymbol(closures, options)
  if (isPlain) return { closures, modules: undefined, warnings: [] }
  recordJobSources(closures)
  const planned = new ModulePlanner(group, closures, options, declared).plan(
    new Set(functions.map(({ fn }) => fn)),
  )
  return { closures, ...planned }
}

/**
 * Merges the modules of several actions. A persisted RDD retains those of the action that first computed it.
 * @param all Oldest first. The newest value of a variable wins.
 * @returns `changed`: the variables whose values differ between the actions
 */
export function mergeModules(all: readonly JobModules[]): {
  workers: WorkerModules
  changed: VariableCopy[]
} {
  const merged = <T>(pick: (workers: WorkerModules) => T[], key: (item: T) => string): T[] => [
    ...new Map(all.flatMap(({ workers }) => pick(workers)).map(item => [key(item), item])).values(),
  ]
  const needed = all
    .flatMap(({ workers }) => workers.steps)
    .filter(step => step.kind !== 'package' && step.isNeeded)
  // Of the steps with one key, one that is needed wins, and then one that may open connections.
  const online = needed.filter(step => !('isOffline' in step))
  const strongest = new Map([...needed, ...online].map(step => [stepKey(step), step]))
  const steps = merged(each => each.steps, stepKey).map(step => strongest.get(stepKey(step)) ?? step)
  const copies = merged(each => each.copies, copyKey)
  const older = all.slice(0, -1).flatMap(({ workers }) => workers.copies)
  const changed = copies.filter(copy =>
    older.some(each => copyKey(each) === copyKey(copy) && Buffer.compare(each.closure, copy.closure) !== 0),
  )
  const modules = merged(
    each => each.modules,
    ({ url }) => url,
  )
  const classes = merged(
    each => each.classes,
    ({ id }) => id,
  )
  const variablesRead = all.flatMap(({ workers }) => workers.variablesRead ?? [])
  const paths = merged(
    each => each.paths ?? [],
    ({ path }) => path,
  )
  const refusals = all.flatMap(({ workers }) => workers.refusals ?? [])
  return {
    workers: {
      ...all.at(-1)?.workers,
      thread: THIS_THREAD,
      modules,
      steps,
      copies,
      classes,
      variablesRead,
      paths,
      refusals,
    },
    changed,
  }
}

function copyKey({ url, name }: VariableCopy): string {
  return `${name} ${url}`
}
