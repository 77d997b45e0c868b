import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { hasCode, ShoalError } from '../../base/index.ts'
import { orUndefined } from '../../base/fallbacks.ts'
import { declareClass } from '../../rows/index.ts'
import { jobRefusal } from '../job-refusal.ts'
import { stateDigest } from '../hidden-state.ts'
import { CLASS_REMEDY, settingsMissing } from '../forbidden-effects.ts'
import { importedValue, standIns, topLevels } from '../imported-values.ts'
import { staticDigest } from '../classes/package-statics.ts'
import { threadPackages } from '../packages/packages.ts'
import { preloadPackages } from '../deserialize/preload.ts'
import { deserializeClosure, deserializeValue, type DeserializeContext } from '../deserialize/deserialize.ts'
import { textOf } from '../value-shape.ts'
import {
  everywhereKey,
  STAND_INS,
  stepKey,
  type EverywhereStep,
  type ExpectedState,
  type ExpectedStatic,
  type ModuleStep,
  type VariableCopy,
  type WorkerModules,
} from '../worker-modules.ts'
import { guarded } from './load-guards.ts'
import { ModuleLoader } from './module-loader.ts'
import { useProgramPaths } from './program-paths.ts'
import { refreshVariable } from './refresh-variable.ts'

/**
 * Prepares a worker for a job: it runs the plan's *steps*, which load a module or package, or call an `everywhere`
 * function. The task engine calls `runModules` before the job's tasks. A step that has succeeded never runs again, and
 * its effects remain, so such a worker serves only one program.
 */

const done = new Set<string>()
/** Optional steps that have failed, with their errors. */
const failed = new Map<string, unknown>()
/** The results of `everywhere` by key, whether a step or a module has called it. */
const results = new Map<string, unknown>()
const calls = new Map<string, number>()
/** The expected states that a constant has had. Tasks may change it afterwards. */
const confirmed = new Set<string>()
/** The last such state of each static field of a package. */
const confirmedStatics = new Map<string, string>()

const loader = new ModuleLoader((url, make) => once(everywhereKey(url, textOf(make), calls), make))

function once(key: string, make: Function): unknown {
  if (key === '') return make()
  if (!results.has(key)) results.set(key, make())
  return results.get(key)
}

/** @returns Warnings about steps that have failed and were not needed. @throws what a needed step throws */
export async function runModules({
  modules,
  steps,
  copies,
  classes,
  hasMetadataSymbol,
  paths = [],
  refusals: [refusal] = [],
}: WorkerModules): Promise<string[]> {
  if (refusal !== undefined) throw jobRefusal(refusal)
  useProgramPaths(paths)
  if (hasMetadataSymbol === true && !('metadata' in Symbol))
    Reflect.set(Symbol, 'metadata', Symbol.for('Symbol.metadata'))
  loader.add(modules)
  const warnings: string[] = []
  for (const step of steps) {
    const key = stepKey(step)
    const isNeeded = step.kind !== 'package' && step.isNeeded
    if (!done.has(key) && (isNeeded || !failed.has(key))) {
      try {
        await run(step)
        done.add(key)
        failed.delete(key)
      } catch (error) {
        if (isNeeded) throw failure(step, error)
        failed.set(key, error)
      }
    }
    if (failed.has(key) && lacksSettings(step, failed.get(key))) throw lostSettings(step, failed.get(key))
    const warning = failed.has(key) ? warningOf(step, failed.get(key)) : undefined
    if (warning !== undefined) warnings.push(warning)
  }
  for (const { id, url, name } of classes) {
    const type = topLevels.has(url) ? importedValue({ from: url, path: [name] }) : undefined
    if (typeof type === 'function') declareClass(id, type)
  }
  await preloadPackages(copies.map(({ closure }) => closure))
  return warnings
}

/** @returns The copies that changed a variable. */
export function refreshCopies(copies: readonly VariableCopy[], context: DeserializeContext): VariableCopy[] {
  return copies.filter(({ url, name, isConstant, closure }) => {
    const variables = topLevels.get(url)
    const isStandIn = name.startsWith(STAND_INS)
    if (variables !== undefined && !isStandIn)
      return refreshVariable(variables, name, isConstant, deserializeValue(closure, context))
    if (variables === undefined && isStandIn)
      standIns.set(url, { ...standIns.get(url), ...Object(deserializeValue(closure, context)) })
    return false
  })
}

/** @throws CLOSURE_REFUSED if the program has changed a constant that this worker has made itself */
export function checkStates(states: readonly ExpectedState[]): void {
  for (const { url, name, digest, reason } of states) {
    const key = `${digest} ${name} ${url}`
    if (confirmed.has(key)) continue
    const own = stateDigest(importedValue({ from: url, path: [name] }))
    if (own !== undefined && own !== digest) throw jobRefusal(reason)
    confirmed.add(key)
  }
}

/** @throws CLOSURE_REFUSED if the program has changed a static field of a package's class, and the steps have not */
export function checkStatics(statics: readonly ExpectedStatic[]): void {
  for (const expected of statics) {
    const { name, depth, field, digest, reason } = expected
    const key = JSON.stringify([name, depth, field])
    if (confirmedStatics.get(key) === digest) continue
    // A class that cannot be found fails only the tasks that use it.
    const own = staticDigest(
      orUndefined(() => threadPackages().named(name)),
      expected,
    )
    if (own !== undefined && own !== digest) throw jobRefusal(reason)
    confirmedStatics.set(key, digest)
  }
}

function lacksSettings(step: ModuleStep, error: unknown): boolean {
  // A module registers its variables when it has run to its end.
  if (step.kind !== 'module' || step.settingsEnd === undefined || topLevels.has(step.url)) return false
  return !loader.hadReached(step.url, step.settingsEnd, error)
}

function lostSettings(step: ModuleStep, error: unknown): unknown {
  if (hasCode(error, 'PACKAGE_MISSING')) return error
  return jobRefusal(
    `workers cannot make the settings of packages in ${nameOf(step)}, because ${causeOf(step, error)}; ` +
      'move the settings to a module that does nothing else, or put that code under if (import.meta.main)',
    { cause: error },
  )
}

async function run(step: ModuleStep): Promise<void> {
  if (step.kind === 'everywhere') await runEverywhere(step)
  else if (step.kind === 'package') await import(pathToFileURL(threadPackages().fileOf(step.name)).href)
  else {
    const load = {
      isNeeded: step.isNeeded && step.isOffline !== true,
      name: nameOf(step),
      placeOf: (frame: string) => loader.placeOf(frame),
    }
    await guarded(load, () => loader.import(step.url))
  }
}

async function runEverywhere({ id, key, closure, copies }: EverywhereStep): Promise<void> {
  await preloadPackages([closure, ...copies.map(copy => copy.closure)])
  refreshCopies(copies, {})
  try {
    const result = once(key, deserializeClosure(closure))
    topLevels.set(id, { result, value: await result })
  } catch (error) {
    // Another attempt may succeed.
    results.delete(key)
    throw error
  }
}

function nameOf(step: ModuleStep): string {
  if (step.kind === 'package') return step.name.package + step.name.subpath.slice(1)
  return step.kind === 'module' ? basename(new URL(step.url).pathname) : `everywhere() at ${step.place}`
}

function failure(step: ModuleStep, error: unknown): unknown {
  if (step.kind === 'module' && step.isOffline === true && !hasCode(error, 'PACKAGE_MISSING'))
    return step.classes === undefined
      ? lostSettings(step, error)
      : jobRefusal(unregistered(step, error), { cause: error })
  if (hasCode(error, 'CLOSURE_REFUSED') && step.kind === 'module') {
    const message =
      `workers must run ${nameOf(step)} for a value that cannot be copied, but ${error.message}; ` +
      'move the value to a module of its own, or make it with everywhere(() => …)'
    return new ShoalError('CLOSURE_REFUSED', error.details, message)
  }
  if (error instanceof ShoalError) return error
  const wrapped = new Error(failedOnWorker(step, error), { cause: error })
  // The first frame that the user is shown must be that of the cause.
  wrapped.stack = String(wrapped)
  return wrapped
}

function warningOf(step: ModuleStep, error: unknown): string | undefined {
  if (step.kind === 'everywhere') return failedOnWorker(step, error)
  // Plans of 0.8.0 and earlier go on with copies of the classes.
  if (step.kind === 'module' && step.classes !== undefined) return unregistered(step, error)
  if (!hasCode(error, 'CLOSURE_REFUSED')) return settingsMissing(failedOnWorker(step, error))
  return step.kind === 'module' && step.isWarned ? undefined : settingsMissing(error.message)
}

function unregistered(step: ModuleStep & { kind: 'module' }, error: unknown): string {
  return `tasks cannot get ${step.classes?.join(', ')} with what decorators or calls have registered for it, because ${causeOf(step, error)}; ${CLASS_REMEDY}`
}

function causeOf(step: ModuleStep, error: unknown): string {
  return hasCode(error, 'CLOSURE_REFUSED') ? error.message : failedOnWorker(step, error)
}

function failedOnWorker(step: ModuleStep, error: unknown): string {
  return `${nameOf(step)} failed on a worker: ${String(error).split('\n', 1)[0]}`
}
