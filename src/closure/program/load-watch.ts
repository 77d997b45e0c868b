import { subscribe } from 'node:diagnostics_channel'
import { scriptFile } from '../function-inspector.ts'
import { libraryModule } from '../own-library.ts'
import { jestModuleCount } from './jest-modules.ts'

/** Imports that began before the watch emit no end event. They are assumed to finish within this time. */
const UNWATCHED_MS = 1_000

/**
 * Tells `ownModules` whether the program may have loaded new modules, by listening to Node's diagnostics channels.
 * Otherwise it would list V8's scripts on every call, which takes tens of milliseconds.
 */
export class LoadWatch {
  readonly #sinceMs = performance.now()
  readonly #importing = new Set<unknown>()
  #hasLoaded = true
  #isSettled = false
  /** Jest's loader emits no events. */
  #jestModules = 0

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

  /** Whether modules may have been loaded since the last call. */
  take(): boolean {
    const settles = !this.#isSettled && performance.now() - this.#sinceMs > UNWATCHED_MS
    const jestModules = jestModuleCount()
    const hasLoaded =
      this.#hasLoaded || this.#importing.size > 0 || settles || jestModules !== this.#jestModules
    this.#jestModules = jestModules
    this.#isSettled ||= settles
    this.#hasLoaded = false
    return hasLoaded
  }
}

/** Shoal's own lazy imports do not count. @param key The event's field that names the importer. */
function isOfLibrary(event: unknown, key: string): boolean {
  const importer: unknown = Reflect.get(Object(event), key)
  return typeof importer === 'string' && libraryModule(scriptFile(importer))?.startsWith('cli/') === false
}
