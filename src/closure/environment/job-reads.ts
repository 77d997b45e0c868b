import { syncBuiltinESMExports } from 'node:module'
import { getCallSites } from 'node:util'
import { crc32 } from 'node:zlib'
import { setBounded } from '../../base/maps.ts'
import { jobRefusal } from '../job-refusal.ts'
import { scriptFile } from '../function-inspector.ts'
import { libraryModule } from '../own-library.ts'
import type { PackageDependency } from '../package-dependency.ts'
import { packagesOf } from '../packages/package-files.ts'
import { unwatched, watchEnvironment, type EnvironmentObserver } from './environment-watch.ts'
import { isExemptVariable } from './exempt-variables.ts'
import { readWhileLoading } from './load-reads.ts'

/** The name of a variable, and the package that has read it; '' for the program's own code. Never a value. */
export type VariableRead = [name: string, reader: string]

interface JobCode {
  closures: readonly Uint8Array[]
  packages?: readonly PackageDependency[]
  runtimeEnv?: { unsent?: readonly string[] }
}

/** Code that computes names could otherwise record one for each row. */
const NAMES_MAX = 500
const NAME_CHARS_MAX = 200
const FRAMES_MAX = 30
/** `readerOnStack`, `#record`, its caller, and the trap of the proxy of `process.env`. */
const OWN_FRAMES = 4
const JOBS_REMEMBERED_MAX = 200

/** What packages read while they loaded. That happens once in a thread, but affects all of its later jobs. */
const readAtLoad = new Map<string, string>()
/** By the checksum of a job's closures. A package may keep what it has read, so that the same job need not read it again. */
const readByJob = new Map<number, ReadonlyMap<string, string>>()
/** The variables that tasks have assigned without reading them first. Their values do not depend on the program's. */
const assigned = new Set<string>()
/** The variables that this thread lacked when they were read, and that no code has given a default since. */
const absent = new Set<string>()
/** The packages that jobs have named. What one of them read while it loaded does not concern a job without it. */
const namedPackages = new Set<string>()
let areImportsWatched = false

/**
 * Collects the environment variables that the tasks of one job read in this thread. Reading one that only the program
 * has fails the task. Tasks report the other names, and the program warns if it has a value of its own.
 */
export class JobReads implements EnvironmentObserver {
  readonly #isLocal: boolean
  readonly #unsent: ReadonlySet<string>
  readonly #packages: ReadonlySet<string>
  #isPreparing = false
  readonly #readers: Map<string, string>
  /** The names that need no further attention: recorded, or found not to count. */
  readonly #settled = new Set<string>()
  /** The recorded names that were only tested. A library such as dotenv does that before it assigns one. */
  readonly #tested = new Set<string>()
  readonly #reported = new Set<string>()
  /** The names of the last `Object.keys(process.env)` or the like, and those that have been read since. */
  #listing: { names: ReadonlySet<string>; read: Set<string> } | undefined

  /** @param isLocal The tasks run in the program's own thread. */
  constructor({ closures, packages = [], runtimeEnv }: JobCode, isLocal: boolean) {
    this.#unsent = new Set(runtimeEnv?.unsent)
    this.#packages = new Set(packages.map(({ name }) => name))
    for (const name of this.#packages) namedPackages.add(name)
    this.#isLocal = isLocal
    const key = closures.reduce((sum, closure) => crc32(closure, sum), 0)
    this.#readers = new Map(readByJob.get(key))
    setBounded(readByJob, key, this.#readers, JOBS_REMEMBERED_MAX)
    for (const { name, root } of isLocal ? packages : [])
      for (const variable of root === undefined ? [] : readWhileLoading(root))
        this.#readers.set(variable, name)
  }

  watch<T>(task: () => Promise<T>): Promise<T> {
    return watchEnvironment(this, () => {
      // For `import { env } from 'node:process'`. In a program, this call would also expose its mocks of built-in modules.
      if (!this.#isLocal && !areImportsWatched) syncBuiltinESMExports()
      areImportsWatched ||= !this.#isLocal
      return task()
    })
  }

  /**
   * Loads the job's modules and packages. Their reads never throw, because Node would keep the error for other programs.
   * A module's top level also reads variables for the program's own use, so only its `variablesRead` count.
   * @throws CLOSURE_REFUSED
   */
  async prepare<T extends { variablesRead: readonly string[] } | undefined>(
    load: () => Promise<T>,
  ): Promise<T> {
    this.#isPreparing = true
    const loaded = await load().finally(() => (this.#isPreparing = false))
    for (const name of loaded?.variablesRead ?? []) if (absent.has(name)) this.#readers.getOrInsert(name, '')
    const refusal = this.refusal()
    if (refusal !== undefined) throw refusal
    return loaded
  }

  /** The error of a job that has read a variable which only the program has. A task may have caught it before. */
  refusal(): Error | undefined {
    const isOfJob = (reader: string): boolean => this.#packages.has(reader) || !namedPackages.has(reader)
    const lacking = this.all().filter(
      ([name, reader]) =>
        this.#unsent.has(name) && absent.has(name) && (this.#readers.has(name) || isOfJob(reader)),
    )
    const [first] = lacking
    if (first === undefined) return undefined
    const [name, reader] = first
    const others = lacking.slice(1).map(([each]) => each)
    return jobRefusal(
      `${reader === '' ? 'a task' : `the package ${reader}`} reads process.env.${name}, which only the program has; ` +
        `send it with runtimeEnv: { envVars: { ${name}: process.env.${name} } } or SHOAL_ENV_VARS=${name}, ` +
        `or pass envVars: { ${name}: undefined } if tasks should do without it` +
        (others.length === 0 ? '' : `. The same goes for ${others.join(', ')}`),
    )
  }

  all(): VariableRead[] {
    this.#endListing()
    return [...new Map([...(this.#isLocal ? [] : readAtLoad), ...this.#readers])]
  }

  /** The reads that no earlier call has returned. */
  takeNew(): VariableRead[] {
    const reads = this.all().filter(([name]) => !this.#reported.has(name))
    for (const [name] of reads) this.#reported.add(name)
    return reads
  }

  onRead(name: string): void {
    const listing = this.#listing
    if (listing?.names.has(name) === true && !listing.read.has(name)) {
      if (listing.read.add(name).size === listing.names.size) this.#listing = undefined
      return
    }
    this.#tested.delete(name)
    this.#record(name, readerOnStack)
    // This stops the function before it acts on a default.
    if (!absent.has(name) || !this.#unsent.has(name) || this.#isPreparing || readAtLoad.has(name)) return
    if (this.#readers.has(name)) throw this.refusal()
  }

  onTest(name: string): void {
    // Listing tests whether each property is enumerable.
    if (this.#listing?.names.has(name) !== true && this.#record(name, readerOnStack)) this.#tested.add(name)
  }

  onAssigned(name: string): void {
    absent.delete(name)
    if (this.#tested.delete(name)) for (const reads of [this.#readers, readAtLoad]) reads.delete(name)
    if (!this.#readers.has(name) && assigned.size < NAMES_MAX) assigned.add(name)
  }

  onListed(names: readonly string[]): void {
    this.#endListing()
    this.#listing = { names: new Set(names), read: new Set() }
  }

  /** Code that reads most of the variables is copying them, as for a child process, and depends on none in particular. */
  #endListing(): void {
    const listing = this.#listing
    this.#listing = undefined
    if (listing === undefined || 2 * listing.read.size > listing.names.size) return
    for (const name of listing.read) this.#record(name, () => ({ name: '', isLoading: false }))
  }

  #isAbsent(name: string): boolean {
    return !this.#isLocal && unwatched(() => !Object.hasOwn(process.env, name))
  }

  /** @returns Whether the read is new and counts. */
  #record(name: string, readerOf: () => Reader | undefined): boolean {
    if (this.#settled.has(name) || this.#settled.size >= NAMES_MAX || name.length > NAME_CHARS_MAX)
      return false
    const reader = isExemptVariable(name) || assigned.has(name) ? undefined : readerOf()
    // A package may read the same variable later.
    if (reader === SHOAL) return false
    if (reader !== undefined && this.#isAbsent(name)) absent.add(name)
    if (reader?.name === '' && this.#isPreparing) return false
    this.#settled.add(name)
    // What a local task goes on to assign is not a variable of the program.
    if (reader === undefined || (this.#isLocal && !Object.hasOwn(process.env, name))) return false
    this.#readers.set(name, reader.name)
    if (reader.isLoading) setBounded(readAtLoad, name, reader.name, NAMES_MAX)
    return true
  }
}

interface Reader {
  name: string
  isLoading: boolean
}

const SHOAL: Reader = { name: 'shoal', isLoading: false }

/** Who is reading a variable now; undefined for Node itself. Of packages that call each other, it is the outermost. */
function readerOnStack(): Reader | undefined {
  const scripts = getCallSites(FRAMES_MAX, { sourceMap: false })
    .map(({ scriptName }) => scriptName)
    .slice(OWN_FRAMES)
    .filter(script => script !== '')
  const [first = ''] = scripts
  if (first.startsWith('node:')) return undefined
  if (libraryModule(scriptFile(first)) !== undefined) return SHOAL
  let name = ''
  for (const file of scripts.map(scriptFile)) {
    const folder = libraryModule(file) === undefined ? packagesOf(file).at(-1) : undefined
    if (folder === undefined) break
    name = folder.name
  }
  return { name, isLoading: scripts.some(script => script.startsWith('node:internal/modules/')) }
}
