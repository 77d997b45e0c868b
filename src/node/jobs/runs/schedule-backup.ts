import { existsSync } from 'node:fs'
import { collect, ignoring, invalidOption, withFailover, type AbortOptions } from '../../../base/index.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import type { FileSystem } from '../../files/file-system.ts'
import { listVariables, type Schedule } from '../../messages/run-messages.ts'
import { BUNDLES } from '../../packages/config.ts'
import { parseManifest } from '../../packages/manifest.ts'
import { RUNS } from '../../run-config.ts'
import {
  createFolder,
  indexPath,
  packagePath,
  readIndex,
  verifyPackages,
  writeIndex,
  type ExportedSchedule,
} from './backup-folder.ts'
import { nextStoredDueMs } from './due-times.ts'
import { loadProgram } from './stored-program.ts'
import { commitChange, commitProgram } from './submit-program.ts'

interface MeshClient {
  fs: FileSystem
  schedules(options: AbortOptions): Promise<Schedule[]>
}

interface ImportOptions {
  /** All schedules, if empty. */
  names: readonly string[]
  /** Of the variables. Each schedule gets those that it had. */
  values: Readonly<Record<string, string>>
  paused: boolean
  overwrite: boolean
}

/** The log cannot add a paused schedule, so one has these rare times until it is paused. */
const LEAP_DAYS = '0 0 29 2 *'

/**
 * Copies schedules with their programs to a local folder, and from there into any mesh, for `shoal schedule export` and
 * `import`. An export has only the names of environment variables, never their values.
 */
export class ScheduleBackup {
  readonly #access: MeshAccess
  readonly #mesh: MeshClient

  constructor(access: MeshAccess, mesh: MeshClient) {
    this.#access = access
    this.#mesh = mesh
  }

  /** After a failure, an earlier export in the folder is intact. */
  async export(folder: string, signal: AbortSignal): Promise<ExportedSchedule[]> {
    const schedules = await this.#mesh.schedules({ signal })
    const earlier = existsSync(indexPath(folder)) ? await readIndex(folder) : []
    if (schedules.length === 0 && earlier.length > 0)
      throw invalidOption(folder, 'it has schedules and the mesh has none: import them, or remove the folder')
    await createFolder(folder)
    const exported: ExportedSchedule[] = []
    for (const schedule of schedules) exported.push(await this.#exportOne(folder, schedule, signal))
    await writeIndex(folder, exported)
    return exported
  }

  /** Checks the folder and the options before it changes the mesh. @returns the restored schedules */
  async import(folder: string, options: ImportOptions, signal: AbortSignal): Promise<Schedule[]> {
    const chosen = choose(await readIndex(folder), await this.#mesh.schedules({ signal }), options)
    await verifyPackages(folder, chosen)
    for (const schedule of chosen) await this.#importOne(folder, schedule, options, signal)
    const present = await this.#mesh.schedules({ signal })
    return present.filter(({ name }) => chosen.some(each => each.name === name))
  }

  async #exportOne(folder: string, schedule: Schedule, signal: AbortSignal): Promise<ExportedSchedule> {
    const { fs } = this.#mesh
    const { name, cron, timeZone, nextMs } = schedule
    const { id, retries, memoryBytes } = schedule.program
    const { version: _version, runtimeEnv, ...program } = await loadProgram(fs, { id }, { signal })
    const { bundle, encryptedVariables } = runtimeEnv
    const variables = encryptedVariables ? await this.#variableNames(name, encryptedVariables, signal) : []
    const bytes = await collect(fs.get(bundle.path, { signal }), BUNDLES.manifestBytesMax)
    const manifest = parseManifest(bytes, bundle)
    const archives = [...manifest.archives, ...manifest.files].map(({ hash }) => hash)
    // With `resume`, a file that the folder has already is compared and not downloaded.
    const options = { resume: true, overwrite: true, signal }
    await fs.download(bundle.path, packagePath(folder, bundle.hash), options)
    for (const hash of archives)
      await fs.download(`${BUNDLES.archives}/${hash}`, packagePath(folder, hash), options)
    const settings = { name, cron, timeZone, isPaused: nextMs === undefined, retries, memoryBytes }
    return { ...settings, variables, program, manifest: bundle.hash, archives }
  }

  async #variableNames(name: string, encryptedVariables: Uint8Array, signal: AbortSignal): Promise<string[]> {
    const options = { signal, timeoutMs: RUNS.requestTimeoutMs }
    const ask = () => this.#access.callAttached(listVariables, { name, encryptedVariables }, options)
    return (await withFailover(ask, { signal })).head.names
  }

  async #importOne(
    folder: string,
    schedule: ExportedSchedule,
    { values, paused }: ImportOptions,
    signal: AbortSignal,
  ): Promise<void> {
    const { fs } = this.#mesh
    const { name, cron, timeZone, manifest, archives } = schedule
    const store = (hash: string, path: string) =>
      fs
        .upload(packagePath(folder, hash), path, { parents: true, format: 'binary', signal })
        .catch(ignoring('ALREADY_EXISTS'))
    // The manifest goes first and counts as used: the leader removes archives that no manifest lists.
    const bundle = { hash: manifest, path: `${BUNDLES.manifests}/${manifest}` }
    await store(manifest, bundle.path)
    await fs.touch(bundle.path, { create: false, signal })
    for (const hash of archives) await store(hash, `${BUNDLES.archives}/${hash}`)

    const variables = Object.fromEntries(
      Object.entries(values).filter(([key]) => schedule.variables.includes(key)),
    )
    const isPaused = paused || schedule.isPaused
    const bundled = {
      ...schedule,
      cron: isPaused ? LEAP_DAYS : cron,
      variables,
      bundle,
      stored: schedule.program,
    }
    const { program } = await commitProgram(this.#access, fs, bundled, { signal })
    if (!isPaused) return
    await commitChange(this.#access, { type: 'pause', name }, { signal })
    await commitChange(this.#access, { type: 'schedule', name, cron, timeZone, program }, { signal })
  }
}

/** The schedules to import. @throws CONFIG_INVALID */
function choose(
  exported: readonly ExportedSchedule[],
  present: readonly Schedule[],
  { names, values, overwrite }: ImportOptions,
): ExportedSchedule[] {
  const unknown = names.find(name => !exported.some(each => each.name === name))
  if (unknown !== undefined) throw invalidOption(unknown, 'the export has no such schedule')
  const chosen = exported.filter(({ name }) => names.length === 0 || names.includes(name))
  const taken = chosen.find(({ name }) => present.some(each => each.name === name))?.name
  if (taken !== undefined && !overwrite)
    throw invalidOption('--overwrite', `add it to replace the schedule ${taken}, or name the others`)
  const missing = chosen.flatMap(({ name, variables }) =>
    variables.filter(key => !Object.hasOwn(values, key)).map(key => `${key} for ${name}`),
  )
  if (missing.length > 0)
    throw invalidOption('--env', `an export has no values of variables, so give ${missing.join(', ')}`)
  for (const schedule of chosen) nextStoredDueMs(schedule, Date.now())
  return chosen
}
