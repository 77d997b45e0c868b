import { basename, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { getCallSites, types } from 'node:util'
import { hasCode, ShoalError } from '../base/errors.ts'

/** The folder of Shoal's own sources: frames in it are not the user's. */
const OWN_URL = new URL('..', import.meta.url).href
const OWN_SOURCES = fileURLToPath(OWN_URL)

/** In a checkout, the command that runs `shoal sql` is not below node_modules. */
const OWN_COMMAND = fileURLToPath(new URL('../../bin/', import.meta.url))

/** Frames in packages, such as an argument parser that calls the user's code, are noise. */
const PACKAGES = `${sep}node_modules${sep}`

let hasProgram = true

/** For a process that runs only Shoal's own code. No frame there is a user's, so no stack needs to be read. */
export function declareNoProgram(): void {
  hasProgram = false
}

/** Where the user called an operator, "job.ts:12": the nearest stack frame outside Shoal. A few microseconds. */
export function callSite(): string | undefined {
  for (const frame of callersFrames(NEAR_FRAMES)) {
    const place = usersPlace(frame)
    if (place !== undefined) return shortly(place)
  }
  return undefined
}

/** Where the user's program called an action, "job.ts:12". That may be many frames away, or before an `await`. */
export function actionSite(): string | undefined {
  for (const frame of callersFrames()) {
    const place = usersPlace(frame)
    if (place === undefined || place.file.includes(PACKAGES) || place.file.startsWith(OWN_COMMAND)) continue
    return shortly(place).slice(-SITE_CHARS_MAX)
  }
  return undefined
}

/** The name of an evaluated script may be a whole data URL. */
const SITE_CHARS_MAX = 100

/**
 * Whether Shoal has called the function that asks. This reads V8's frames and not the text of a stack, which source
 * maps, `Error.prepareStackTrace` and `Error.stackTraceLimit` change.
 * @param mayBeIndirect Other functions may be between the two.
 */
export function isCalledByShoal({ mayBeIndirect }: { mayBeIndirect: boolean }): boolean {
  if (!hasProgram) return true
  // Built-in functions, such as Array.map, have no line.
  const [_own, _asking, ...callers] = getCallSites(FRAMES_MAX, { sourceMap: false }).filter(
    ({ lineNumber }) => lineNumber > 0,
  )
  return callers
    .slice(0, mayBeIndirect ? undefined : 1)
    .some(({ scriptName }) => scriptName.startsWith(OWN_URL) || scriptName.startsWith(OWN_SOURCES))
}

function shortly({ file, line }: SourceLine): string {
  return `${basename(file.replaceAll('/', sep))}:${line}`
}

/**
 * A job's error is created in a message handler, so its stack is useless. This replaces it with the stack of a local
 * error: the user's frames on the peer, then those that called the action. Call it where the action awaits the job.
 */
export function atCaller(error: unknown): unknown {
  if (!(error instanceof ShoalError)) return error
  const callers = callersFrames().filter(frame => {
    const place = usersPlace(frame)
    return place !== undefined && !place.file.includes(PACKAGES)
  })
  if (callers.length === 0) return error
  const inTask = hasCode(error, 'TASK_FAILED') ? frames(error.details) : []
  error.stack = [`${error.name}: ${error.message}`, ...inTask, ...callers].join('\n')
  return error
}

/** An operator is at most this far from its caller. Each frame takes time to print. */
const NEAR_FRAMES = 12
/** Node's default of ten frames may all be Shoal's. */
const FRAMES_MAX = 50

function callersFrames(limit = FRAMES_MAX): string[] {
  if (!hasProgram) return []
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = limit
  const caller = new Error('caller')
  Error.stackTraceLimit = stackTraceLimit
  return frames(caller)
}

/** Wraps a class's async methods so that their errors have the caller's stack (see `atCaller`). */
export function useCallerStacks(methods: object): void {
  for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(methods))) {
    const method: unknown = property.value
    const wrapped = isStream(method) ? streamed(method) : isAsync(method) ? awaited(method) : undefined
    if (wrapped !== undefined) Object.defineProperty(methods, name, { ...property, value: wrapped })
  }
}

type Async = (...given: unknown[]) => Promise<unknown>
type Stream = (...given: unknown[]) => AsyncGenerator<unknown, unknown>

function isAsync(method: unknown): method is Async {
  return types.isAsyncFunction(method)
}

function isStream(method: unknown): method is Stream {
  return types.isAsyncFunction(method) && types.isGeneratorFunction(method)
}

function awaited(method: Async): Async {
  return async function (this: unknown, ...given) {
    try {
      return await method.apply(this, given)
    } catch (error) {
      throw atCaller(error)
    }
  }
}

function streamed(method: Stream): Stream {
  return async function* (this: unknown, ...given) {
    try {
      return yield* method.apply(this, given)
    } catch (error) {
      throw atCaller(error)
    }
  }
}

function frames({ stack = '' }: { stack?: string }): string[] {
  return stack.split('\n').filter(line => /^\s+at /.test(line))
}

interface SourceLine {
  file: string
  line: string
}

/** Where a frame is, unless that is in Shoal or Node. */
function usersPlace(frame: string): SourceLine | undefined {
  const place = placeOf(frame)
  return place === undefined || place.file.startsWith(OWN_SOURCES) || place.file.startsWith('node:')
    ? undefined
    : place
}

function placeOf(frame: string): SourceLine | undefined {
  const match = /(?:\(|at (?:async )?)([^()]+?):(\d+):\d+\)?$/.exec(frame)
  if (match === null) return undefined
  const [, place = '', line = ''] = match
  return { file: place.startsWith('file:') ? fileURLToPath(place) : place, line }
}
