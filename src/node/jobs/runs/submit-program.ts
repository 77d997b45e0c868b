import { basename, isAbsolute } from 'node:path'
import { hasCode, withFailover, type AbortOptions } from '../../../base/index.ts'
import { portablePath, slashed } from '../../../base/paths/machine-paths.ts'
import {
  checkedRuntimeEnv,
  checkProgram,
  detachedDirectory,
  processTimeZone,
  sentVariables,
  type Bundle,
  type ProgramFiles,
  type RuntimeEnvOptions,
} from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { newRunId } from '../../run-identity.ts'
import type { FileSystem } from '../../files/file-system.ts'
import type { LocalProgress } from '../../files/session-files.ts'
import { changeRuns, type Program, type RunChange } from '../../messages/run-messages.ts'
import { BundleBuilder } from '../../packages/bundle-builder.ts'
import { pinBundle } from '../../packages/bundle-uploader.ts'
import { encryptVariables } from '../encrypted-variables.ts'
import { RUN_LIMITS, RUNS } from '../../run-config.ts'
import { storeProgram, type StoredProgram } from './stored-program.ts'

export interface Submission extends ProgramFiles {
  args: readonly string[]
  /** @default the base name of the entry file */
  name?: string | undefined
  /** Takes the place of the unfinished run of that name, if there is one. A schedule always replaces its namesake. */
  replace?: boolean | undefined
  /** Makes it a schedule, instead of one run. */
  cron?: string | undefined
  /** Of the schedule and of the program. @default that of this process */
  timeZone?: string | undefined
  /** @default 0 */
  retries?: number | undefined
  /** @default RUNS.memoryBytes */
  memoryBytes?: number | undefined
  /** Of each attempt. @default no limit */
  timeoutMs?: number | undefined
  runtimeEnv: RuntimeEnvOptions
  onProgress?: (progress: LocalProgress) => void
}

/**
 * Stores a program and its bundle in the mesh, and then commits its run or schedule to the log.
 * @returns the id of the run; undefined for a schedule
 * @throws BUSY, PACKAGE_MISSING, CONFIG_INVALID, LOCAL_FILE
 */
export async function submitProgram(
  access: MeshAccess,
  files: FileSystem,
  submission: Submission,
  { signal }: AbortOptions,
): Promise<string | undefined> {
  const {
    entry,
    name,
    replace,
    cron,
    timeZone = processTimeZone(),
    retries = 0,
    memoryBytes = RUNS.memoryBytes,
  } = submission
  const { envVars, ...named } = checkedRuntimeEnv(submission.runtimeEnv)
  const variables = sentVariables(envVars)
  const builder = new BundleBuilder(files, {
    ...named,
    cwd: process.cwd(),
    entry,
    onProgress: submission.onProgress,
  })
  const bundle = await builder.build({ ...submission, needsCwd: true }, signal)
  const packages = [...submission.imported].map(([root, name]) => ({ name, root }))
  const stored = {
    file: portablePath(entry),
    args: [...submission.args],
    // On the peer, only relative patterns match.
    named: {
      files: named.files.flatMap(pattern => (isAbsolute(pattern) ? [] : [slashed(pattern)])),
      packages: [...named.packages],
    },
    ...(submission.timeoutMs !== undefined && { timeoutMs: submission.timeoutMs }),
    packages,
  }
  const bundled = { name, replace, cron, timeZone, retries, memoryBytes, variables, bundle, stored }
  const change = await commitProgram(access, files, bundled, { signal })
  return 'jobId' in change ? change.jobId : undefined
}

/** A submission whose bundle is in the mesh. */
interface BundledProgram
  extends Pick<Submission, 'name' | 'replace' | 'cron'>, Pick<Program, 'retries' | 'memoryBytes'> {
  timeZone: string
  variables: Record<string, string>
  bundle: Bundle
  stored: Omit<StoredProgram, 'version' | 'runtimeEnv'>
}

/** Gives a program its directory, and commits its run or schedule. @returns the committed change */
export async function commitProgram(
  access: MeshAccess,
  files: FileSystem,
  {
    name: givenName,
    replace,
    cron,
    timeZone,
    retries,
    memoryBytes,
    variables,
    bundle,
    stored,
  }: BundledProgram,
  { signal }: AbortOptions,
): Promise<RunChange & { program: Program }> {
  await access.callLeader(checkProgram, { bundle, packages: stored.packages }, { signal })
  const { runtimeEnv, ...key } = encryptVariables({ timeZone, variables })
  const file = basename(stored.file).slice(0, RUN_LIMITS.nameMax)
  const program = { id: newRunId(), file, retries, memoryBytes, ...key }
  const directory = detachedDirectory(program.id)
  const pinned = await pinBundle(files, bundle, directory, { signal })
  await storeProgram(files, program, { ...stored, runtimeEnv: { ...runtimeEnv, bundle: pinned } }, { signal })

  const name = givenName ?? file
  const change: Extract<RunChange, { program: Program }> =
    cron === undefined
      ? { type: replace === true ? 'replace' : 'submit', jobId: newRunId(), name, program }
      : { type: 'schedule', name, cron, timeZone, program }
  try {
    await commitChange(access, change, { signal })
  } catch (error) {
    // After any other error the change may have been committed. If not, the leader removes the directory later.
    if (hasCode(error, 'BUSY') || hasCode(error, 'CONFIG_INVALID'))
      await files.rm(directory, { recursive: true, skipTrash: true, signal })
    throw error
  }
  return change
}

export async function commitChange(
  access: MeshAccess,
  change: RunChange,
  { signal }: AbortOptions,
): Promise<void> {
  const options = { signal, timeoutMs: RUNS.requestTimeoutMs }
  await withFailover(() => access.callAttached(changeRuns, change, options), { signal })
}
