import { syncBuiltinESMExports } from 'node:module'
import { getCallSites } from 'node:util'
import { crc32 } from 'node:zlib'
import { setBounded } from '../../base/maps.ts'
import { scriptFile } from '../function-inspector.ts'
import { libraryModule } from '../own-library.ts'
import type { PackageDependency } from '../package-dependency.ts'
import { packagesOf } from '../packages/package-files.ts'
import { watchEnvironment, type EnvironmentObserver } from './environment-watch.ts'
import { isExemptVariable } from './exempt-variables.ts'
import { readWhileLoading } from './load-reads.ts'

/** The name of a variable, and the package that has read it; '' for the program's own code. Never a value. */
export type VariableRead = [name: string, reader: string]

interface JobCode {
  closures: readonly Uint8Array[]
  packages?: readonly PackageDependency[]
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
let areImportsWatched = false

/**
 * Collects the environment variables that the tasks of one job read in this thread. Only the program knows which of them
 * it has and did not send, so tasks report the names to it.
 */
export class JobReads implements EnvironmentObserver {
  readonly #isLocal: boolean
  readonly #readers: Map<string, string>
  /** The names that need no further attention: recorded, or found not to count. */
  readonly #settled = new Set<string>()
  /** The recorded names that were only tested. A library such as dotenv does that before it assigns one. */
  readonly #tested = new Set<string>()
  readonly #reported = new Set<string>()
  /** The names of the last `Object.keys(process.env)` or the like, and those that have been read since. */
  #listing: { names: ReadonlySet<string>; read: Set<string> } | undefined

  /** @param isLocal The tasks run in the program's own thread. */
  constructor({ closures, packages = [] }: JobCode, isLocal: boolean) {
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
  }

  onTest(name: string): void {
    // Listing tests whether each property is enumerable.
    if (this.#listing?.names.has(name) !== true && this.#record(name, readerOnStack)) this.#tested.add(name)
  }

  onAssigned(name: string): void {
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

  /** @returns Whether the read is new and counts. */
  #record(name: string, readerOf: () => Reader | undefined): boolean {
    if (this.#settled.has(name) || this.#settled.size >= NAMES_MAX || name.length > NAME_CHARS_MAX)
      return false
    const reader = isExemptVariable(name) || assigned.has(name) ? undefined : readerOf()
    // A package may read the same variable later.
    if (reader === SHOAL) return false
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
