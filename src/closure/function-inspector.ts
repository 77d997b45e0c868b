import { Session, type Debugger, type InspectorNotification, type Runtime } from 'node:inspector'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { invariant } from '../base/index.ts'
import { mainGlobal } from '../base/process/realm.ts'
import { requireNode } from '../base/process/runtime.ts'

/**
 * Reads what JavaScript hides, through V8's inspector: a function's scopes and location, and the source of loaded
 * scripts. Capture and module analysis call the functions at the end of this file, which share one session for each
 * thread. Every call is synchronous, and the debugger is disabled again by the end of a capture.
 */

/** One scope that a function closes over, with the values that its variables had when it was inspected. */
export interface ClosureScope {
  /** As V8 names it: "Closure (outer)", "Block", "Module", "Script", "Global"… */
  type: string
  variables: object
}

export interface BoundParts {
  target: unknown
  thisArg: unknown
  args: unknown[]
}

export interface FunctionEnvironment {
  scopes: ClosureScope[]
  bound: BoundParts | undefined
}

export interface InspectedFunction extends FunctionEnvironment {
  location: InspectedLocation | undefined
}

export interface InspectedLocation {
  scriptId: string
  /** URL or pseudo name of the script, '' for code of `new Function`. */
  url: string
  /** Zero-based. This is V8's [[FunctionLocation]], not the function's first character. */
  line: number
  column: number
  /** What the script's `sourceMappingURL` comment says, or ''. */
  sourceMapUrl: string
}

export interface InspectedScript {
  url: string
  source: string
  /** The position at which the source starts, in V8's coordinates. */
  startLine: number
  startColumn: number
}

export interface LoadedScript {
  scriptId: string
  /** As its loader named it, whatever a `sourceURL` comment says. */
  url: string
  isModule: boolean
}

export interface Caller {
  scriptId: string
  scopes: ClosureScope[]
}

const GROUP = 'shoal-capture'
/** Inspections are slower while the debugger is enabled, so a large capture disables it after this number. */
const ENABLED_INSPECTIONS_MAX = 8

/** Passes values to and from the inspector without a global that user code could see. */
interface Exchange {
  given: unknown
  taken: unknown
}

/** Enables the Debugger domain only to read scripts and stacks, because it turns off V8's compilation cache. */
class FunctionInspector {
  readonly #session = new Session()
  readonly #exchange: Exchange = { given: undefined, taken: undefined }
  readonly #exchangeId: string
  /** The loaded scripts as of the last refresh, by id. */
  readonly #scripts = new Map<
    string,
    Omit<InspectedScript, 'source'> & { loaded: LoadedScript; sourceMapUrl: string; contextId: number }
  >()
  /** Inspections since the debugger was enabled; undefined while it is disabled. */
  #inspections: number | undefined
  #isCapturing = false
  /** The realm into which Shoal was loaded, unless that is the main one. */
  #contextId: number | undefined

  constructor() {
    requireNode('send a function to tasks')
    this.#session.connect()
    const key = Symbol.for('shoal.closure.exchange')
    // The inspector evaluates in the main realm.
    Reflect.defineProperty(mainGlobal, key, { value: this.#exchange, configurable: true })
    const found = this.#post<Runtime.EvaluateReturnType>('Runtime.evaluate', {
      expression: `globalThis[Symbol.for('shoal.closure.exchange')]`,
    })
    Reflect.deleteProperty(mainGlobal, key)
    this.#exchangeId = objectId(found.result)
    this.#session.on(
      'Debugger.scriptParsed',
      ({ params }: InspectorNotification<Debugger.ScriptParsedEventDataType>) => {
        const { scriptId, url, startLine, startColumn, sourceMapURL: sourceMapUrl = '' } = params
        const name =
          'embedderName' in params && typeof params.embedderName === 'string' ? params.embedderName : ''
        const loaded = {
          scriptId,
          url: name.startsWith('file:') ? name : url,
          isModule: params.isModule === true,
        }
        const contextId = params.executionContextId
        this.#scripts.set(scriptId, { url, startLine, startColumn, loaded, sourceMapUrl, contextId })
      },
    )
  }

  /** Runs a synchronous capture whose steps share one refresh of the script list. */
  during<T>(capture: () => T): T {
    if (this.#isCapturing) return capture()
    this.#isCapturing = true
    try {
      return capture()
    } finally {
      this.#isCapturing = false
      this.#disable()
    }
  }

  inspect(fn: Function): InspectedFunction {
    try {
      const internal = this.#internalProperties(fn)
      return { ...this.#environment(internal), location: this.#location(internal) }
    } finally {
      this.#release()
    }
  }

  /** Like `inspect` without the location, so that it never enables the debugger. */
  environment(fn: Function): FunctionEnvironment {
    try {
      return this.#environment(this.#internalProperties(fn))
    } finally {
      this.#release()
    }
  }

  #environment(internal: Runtime.InternalPropertyDescriptor[]): FunctionEnvironment {
    const value = (name: string): Runtime.RemoteObject | undefined =>
      internal.find(p => p.name === name)?.value
    const target = value('[[TargetFunction]]')
    const bound =
      target === undefined
        ? undefined
        : {
            target: this.#take(target),
            thisArg: this.#take(value('[[BoundThis]]')),
            args: [...(this.#take(value('[[BoundArgs]]')) as unknown[])],
          }
    return { scopes: this.#scopes(value('[[Scopes]]')), bound }
  }

  /** Whether the file was loaded at the last refresh. A file with only re-exports may be missed. */
  isLoaded(file: string): boolean {
    const url = pathToFileURL(file).href
    for (const known of this.#scripts.values()) if (known.url === url) return true
    return false
  }

  /** The files that were loaded at the last refresh. Capturing a function of a new script causes one. */
  loadedFiles(): string[] {
    return Array.from(this.#scripts.values(), ({ url }) => scriptFile(url))
  }

  /** Reads a script that a location names. That takes some milliseconds. */
  script(scriptId: string): InspectedScript | undefined {
    return this.#withDebugger(() => {
      const known = this.#scripts.get(scriptId)
      const source = this.#sourceOf(scriptId)
      return known === undefined || source === undefined ? undefined : { ...known, source }
    })
  }

  /** The sources of loaded scripts as V8 sees them, after type stripping and loader transforms. */
  sources(isWanted: (script: LoadedScript) => boolean): (LoadedScript & { source: string })[] {
    // A process of Jest also holds Jest's own scripts, and those of earlier test files.
    if (mainGlobal !== globalThis)
      this.#contextId ??= this.#scripts.get(this.locate(objectId)?.scriptId ?? '')?.contextId
    return this.#withDebugger(() =>
      [...this.#scripts.values()].flatMap(({ loaded, contextId }) => {
        if (contextId !== (this.#contextId ?? contextId) || !isWanted(loaded)) return []
        const source = this.#sourceOf(loaded.scriptId)
        return source === undefined ? [] : { ...loaded, source }
      }),
    )
  }

  /** Undefined when V8 has collected the script since it was listed. */
  #sourceOf(scriptId: string): string | undefined {
    let source: string | undefined
    this.#session.post('Debugger.getScriptSource', { scriptId }, (error, answer) => {
      if (error === null) source = answer.scriptSource
    })
    return source
  }

  /** The stack frames of the selected scripts. Pauses this thread for the few milliseconds that it takes to read them. */
  callers(isWanted: (scriptId: string) => boolean): Caller[] {
    const callers: Caller[] = []
    const onPause = ({ params }: InspectorNotification<Debugger.PausedEventDataType>): void => {
      try {
        for (const { location, scopeChain } of params.callFrames) {
          if (!isWanted(location.scriptId)) continue
          const scopes = scopeChain
            .filter(({ type }) => type !== 'global')
            .map(({ type, object }) => ({
              type: type.replace(/^./, letter => letter.toUpperCase()),
              variables: Object(this.#take(object)),
            }))
          callers.push({ scriptId: location.scriptId, scopes })
        }
      } finally {
        this.#session.post('Debugger.resume')
      }
    }
    this.#disable()
    this.#session.once('Debugger.paused', onPause)
    this.#post('Debugger.enable')
    try {
      this.#post('Runtime.evaluate', { expression: 'debugger' })
    } finally {
      this.#session.off('Debugger.paused', onPause)
      this.#post('Debugger.disable')
    }
    return callers
  }

  locate(fn: Function): InspectedLocation | undefined {
    try {
      return this.#location(this.#internalProperties(fn))
    } finally {
      this.#release()
    }
  }

  /** The live instances of a class. It searches the whole heap, which takes a tenth of a second or more. */
  instancesOf<T>(type: { prototype: T }): T[] {
    try {
      const { objects } = this.#post<Runtime.QueryObjectsReturnType>('Runtime.queryObjects', {
        prototypeObjectId: this.#give(type.prototype),
        objectGroup: GROUP,
      })
      return this.#take(objects) as T[]
    } finally {
      this.#release()
    }
  }

  /** The `#private` fields of an object, without accessors and methods. */
  privateFields(object: object): [name: string, value: unknown][] {
    try {
      const { privateProperties = [] } = this.#properties(this.#give(object))
      return privateProperties.flatMap(({ name, value }) => (value ? [[name, this.#take(value)]] : []))
    } finally {
      this.#release()
    }
  }

  /** @param name One that `privateFields` has returned for this object. */
  setPrivateField(object: object, name: string, value: unknown): void {
    const key = 'shoal.closure.assignment'
    Reflect.set(mainGlobal, key, { object, value })
    try {
      // Only in the mode of a console may code outside of a class name its private fields.
      const expression = `void (globalThis['${key}'].object.${name} = globalThis['${key}'].value)`
      this.#session.post('Runtime.evaluate', { expression, replMode: true })
    } finally {
      Reflect.deleteProperty(mainGlobal, key)
    }
  }

  #internalProperties(fn: Function): Runtime.InternalPropertyDescriptor[] {
    if (this.#inspections !== undefined && ++this.#inspections > ENABLED_INSPECTIONS_MAX) this.#disable()
    return this.#properties(this.#give(fn)).internalProperties ?? []
  }

  /** @returns the inspector's id of the object */
  #give(value: unknown): string {
    this.#exchange.given = value
    const remote = this.#post<Runtime.CallFunctionOnReturnType>('Runtime.callFunctionOn', {
      objectId: this.#exchangeId,
      functionDeclaration: 'function () { return this.given }',
      objectGroup: GROUP,
    })
    return objectId(remote.result)
  }

  #properties(
    id: string,
  ): Runtime.GetPropertiesReturnType & { privateProperties?: Runtime.InternalPropertyDescriptor[] } {
    return this.#post('Runtime.getProperties', { objectId: id, ownProperties: true })
  }

  #scopes(list: Runtime.RemoteObject | undefined): ClosureScope[] {
    if (list === undefined) return []
    // An array without a prototype.
    const scopes = this.#take(list) as ArrayLike<{ description: string; object: object }>
    return Array.from(scopes, ({ description, object }) => ({ type: description, variables: object }))
  }

  #location(internal: Runtime.InternalPropertyDescriptor[]): InspectedLocation | undefined {
    const remote = internal.find(p => p.name === '[[FunctionLocation]]')?.value
    const place = remote?.value as Debugger.Location | undefined
    if (place === undefined) return undefined
    if (!this.#scripts.has(place.scriptId)) this.#withDebugger(() => undefined)
    return {
      scriptId: place.scriptId,
      url: this.#scripts.get(place.scriptId)?.url ?? '',
      line: place.lineNumber,
      column: place.columnNumber ?? 0,
      sourceMapUrl: this.#scripts.get(place.scriptId)?.sourceMapUrl ?? '',
    }
  }

  /** Refreshes the script list. Enabling the debugger takes tens of milliseconds with large packages loaded. */
  #withDebugger<T>(read: () => T): T {
    try {
      if (this.#inspections === undefined) {
        this.#inspections = 0
        this.#scripts.clear()
        this.#post('Debugger.enable')
        // A capture may run getters and load modules. Nobody would resume their `debugger` statements.
        this.#post('Debugger.setSkipAllPauses', { skip: true })
      }
      return read()
    } finally {
      if (!this.#isCapturing) this.#disable()
    }
  }

  #disable(): void {
    if (this.#inspections === undefined) return
    this.#inspections = undefined
    this.#post('Debugger.disable')
  }

  #take(remote: Runtime.RemoteObject | undefined): unknown {
    if (remote === undefined) return undefined
    const { objectId: id, value, unserializableValue } = remote
    this.#post('Runtime.callFunctionOn', {
      objectId: this.#exchangeId,
      functionDeclaration: 'function (value) { this.taken = value }',
      arguments: [id === undefined ? { value: value as unknown, unserializableValue } : { objectId: id }],
    })
    const { taken } = this.#exchange
    this.#exchange.taken = undefined
    return taken
  }

  #release(): void {
    this.#exchange.given = undefined
    this.#post('Runtime.releaseObjectGroup', { objectGroup: GROUP })
  }

  #post<Result>(method: string, params?: object): Result {
    let failure: Error | null = null
    let answer: object | undefined
    this.#session.post(method, params, (error, result) => {
      failure = error
      answer = result
    })
    invariant(failure === null && answer !== undefined, `${method} answers at once: ${String(failure)}`)
    return answer as Result
  }
}

function objectId(remote: Runtime.RemoteObject): string {
  invariant(remote.objectId !== undefined, 'an object has an id')
  return remote.objectId
}

let instance: FunctionInspector | undefined

/** The inspector of this thread, which connects on first use. */
export function inspector(): FunctionInspector {
  return (instance ??= new FunctionInspector())
}

/** Whether a script with this URL is part of Node. */
export function isNodeScript(url: string): boolean {
  return /^(node:|internal\/)/.test(url)
}

/** Converts a `file:` URL to a path. Other names (REPL1, evalmachine.<anonymous>) are unchanged. */
export function scriptFile(url: string): string {
  return url.startsWith('file:') ? fileURLToPath(url) : url
}
