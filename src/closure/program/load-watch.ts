import { subscribe } from 'node:diagnostics_channel'
import { scriptFile } from '../function-inspector.ts'
import { libraryModule } from '../own-library.ts'

/** An import that had begun before the watch reports no end. It is given this long. */
const UNWATCHED_MS = 1_000

/** Knows whether the program may have loaded modules. To ask V8 for its scripts takes tens of milliseconds. */
export class LoadWatch {
  readonly #sinceMs = performance.now()
  readonly #importing = new Set<unknown>()
  #hasLoaded = true
  #isSettled = false

  constructor() {
    subscribe('tracing:module.require:end', event => {
      this.#hasLoaded ||= !isOfLibrary(event, 'parentFilename')
    })
    subscribe('tracing:module.import:start', event => {
      if (!isOfLibrary(event, 'parentURL')) this.#importing.add(event)
    })
    subscribe('tracing:module.import:asyncEnd', event => {
      if (this.#importing.delete(event)) this.#hasLoaded = true
    })
  }

  /** Whether it may have since the last call. */
  take(): boolean {
    const settles = !this.#isSettled && performance.now() - this.#sinceMs > UNWATCHED_MS
    const hasLoaded = this.#hasLoaded || this.#importing.size > 0 || settles
    this.#isSettled ||= settles
    this.#hasLoaded = false
    return hasLoaded
  }
}

/** Shoal loads parts of itself late. @param key Of the importer in the event. */
function isOfLibrary(event: unknown, key: string): boolean {
  const importer: unknown = Reflect.get(Object(event), key)
  return typeof importer === 'string' && libraryModule(scriptFile(importer))?.startsWith('cli/') === false
}
