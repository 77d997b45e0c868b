import { AsyncLocalStorage } from 'node:async_hooks'
import childProcess from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { getCallSites, type CallSiteObject } from 'node:util'
import { raceAbort } from '../../base/index.ts'
import { jobRefusal } from '../job-refusal.ts'
import {
  FILE_WRITERS,
  PROCESS_STARTERS,
  forbiddenEffectMessage,
  type ForbiddenEffect,
} from '../forbidden-effects.ts'

/**
 * Stops a module's top-level code from writing files, starting processes and the like, which every worker would repeat.
 * `runModules` loads each module inside `guarded`. It is not a sandbox: add-ons and unawaited work get through.
 */

export interface ModuleLoad {
  /** The job imports values from the module, so it may open connections. Otherwise it only configures packages. */
  isNeeded: boolean
  /** The module's name, for errors when no stack frame has a better location. */
  name: string
  /** Formats the location of a stack frame in a user module. */
  placeOf(frame: string): string | undefined
}

/** Packages may call through many layers. */
const FRAMES_MAX = 100

/** Bounds a module that only configures packages. It may wait for something that workers never get, such as input. */
const SETTINGS_TIMEOUT_MS = 60_000

const STRAY_EVENTS = new Set<unknown>(['unhandledRejection', 'uncaughtException'])

const loading = new AsyncLocalStorage<ModuleLoad & { isOver: boolean }>()

/** The stacks of the errors of `forbid`, with the positions of the code that ran, and not those of source maps. */
export const stoppedAt = new WeakMap<object, CallSiteObject[]>()

/** @throws CLOSURE_REFUSED if called by the top-level code of a module that `guarded` is loading */
export function forbid(effect: ForbiddenEffect): void {
  const load = loading.getStore()
  if (load === undefined || load.isOver || (effect === 'sends a request' && load.isNeeded)) return
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = FRAMES_MAX
  const { stack = '' } = new Error()
  Error.stackTraceLimit = stackTraceLimit
  let place: string | undefined
  for (const frame of stack.split('\n')) {
    // Side effects of a package's own loading are allowed.
    if (frame.includes('node:internal/modules/')) return
    place = load.placeOf(frame)
    if (place !== undefined) break
  }
  const reason = forbiddenEffectMessage(place ?? load.name, effect)
  const error = jobRefusal(reason)
  stoppedAt.set(error, getCallSites(FRAMES_MAX, { sourceMap: false }))
  throw error
}

/** Loads a module under guards. One that only configures packages also fails on unhandled errors and on a timeout. */
export async function guarded(load: ModuleLoad, act: () => Promise<unknown>): Promise<void> {
  const state = { ...load, isOver: false }
  const undo: (() => void)[] = []
  const wrap = (
    holder: object,
    name: string,
    call: (args: unknown[], original: () => unknown) => unknown,
  ): void => {
    const original: unknown = Reflect.get(holder, name)
    if (typeof original !== 'function') return
    const wrapped = new Proxy(original, {
      apply: (target, self, args) => call(args, () => Reflect.apply(target, self, args)),
    })
    Reflect.set(holder, name, wrapped)
    undo.push(() => Reflect.get(holder, name) === wrapped && Reflect.set(holder, name, original))
  }
  const guard = (
    holder: object,
    names: readonly string[],
    effect: ForbiddenEffect,
    applies: (args: unknown[]) => boolean = () => true,
  ): void => {
    for (const name of names)
      wrap(holder, name, (args, original) => {
        if (applies(args)) forbid(effect)
        return original()
      })
  }
  for (const holder of [fs, fs.promises]) {
    guard(holder, FILE_WRITERS, 'changes a file')
    guard(holder, ['open', 'openSync'], 'changes a file', ([, flags]) => isForWriting(flags))
  }
  guard(childProcess, PROCESS_STARTERS, 'starts a process')
  guard(process, ['exit'], 'exits the process')
  guard(net.Server.prototype, ['listen'], 'starts a server')
  guard(net.Socket.prototype, ['connect'], 'sends a request')
  guard(globalThis, ['fetch'], 'sends a request')
  // Env files are never shipped. Variables come from `runtimeEnv.envVars`.
  wrap(process, 'loadEnvFile', (_, original) => (state.isOver ? original() : undefined))
  const failures: unknown[] = []
  if (!load.isNeeded)
    wrap(process, 'emit', ([event, error], original) =>
      STRAY_EVENTS.has(event) && !state.isOver ? failures.push(error) > 0 : original(),
    )
  syncBuiltinESMExports()
  try {
    const loaded = loading.run(state, act)
    await (load.isNeeded ? loaded : raceAbort(loaded, AbortSignal.timeout(SETTINGS_TIMEOUT_MS)))
  } finally {
    // Lets Node report unhandled rejections first.
    await setImmediate()
    state.isOver = true
    for (const each of undo) each()
    syncBuiltinESMExports()
  }
  if (failures.length > 0) throw failures[0]
}

function isForWriting(flags: unknown): boolean {
  if (typeof flags === 'number') return (flags & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) !== 0
  return typeof flags === 'string' && /[wa+]/.test(flags)
}
