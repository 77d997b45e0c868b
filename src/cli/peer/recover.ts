import { createInterface } from 'node:readline/promises'
import { asMeshId } from '../../base/ids.ts'
import { ShoalError } from '../../base/errors.ts'
import {
  checkRecoverable,
  inspectDirectory,
  noteRestored,
  recoverMesh,
  rejoinMesh,
  type DirectoryReport,
} from '../../node/disk/recover.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { colors, errorColors, note, print, printJson } from '../terminal/terminal.ts'
import { forTerminal } from '../terminal/own-colors.ts'

export interface RecoverOptions {
  inspect?: boolean
  unsafe?: boolean
  rejoin?: string
  restored?: boolean
  yes?: boolean
}

/** `shoal recover`: works offline, on data directories. */
export async function recover(
  directories: string[],
  { inspect, unsafe, rejoin, restored, yes }: RecoverOptions,
  settings: Settings,
): Promise<void> {
  if (
    [inspect === true, unsafe === true, rejoin !== undefined, restored === true].filter(Boolean).length !== 1
  )
    throw usageError('give one of --inspect, --unsafe, --rejoin and --restored')
  if (unsafe === true && directories.length !== 1)
    throw usageError('--unsafe takes one directory: the one with the longest log, which --inspect shows')
  const reports = await Promise.all(directories.map(inspectDirectory))
  if (inspect === true) {
    if (settings.json) printJson({ directories: reports, best: bestOf(reports)?.directory })
    else print(describe(reports))
    return
  }
  for (const { directory, pid } of reports) if (pid !== undefined) throw locked(directory, pid)
  if (restored === true) {
    await restore(reports, yes === true, settings)
    return
  }
  if (rejoin !== undefined) {
    for (const { directory } of reports) await rejoinMesh(directory, asMeshId(rejoin))
    if (settings.json) printJson({ meshId: rejoin, directories })
    else print(`moved to generation ${rejoin}: start them with --join and the address of a peer that runs`)
    return
  }
  const [report] = reports
  checkRecoverable(report!)
  if (yes !== true) await confirm(report!)
  const { meshId, was } = await recoverMesh(report!.directory)
  if (settings.json) {
    printJson({ meshId, was, directory: report!.directory })
    return
  }
  print(`${report!.name} is the only voter of generation ${colors.bold(meshId)} now (before: ${was})`)
  print(
    'Start it, look at `shoal status` for missing partitions, and move the other surviving peers to it with',
  )
  print(`  shoal recover --rejoin ${meshId} DIRECTORY`)
}

/**
 * @param isForced proceed even if the backup's other voters are not a majority, since the voter set may have changed
 */
async function restore(
  reports: readonly DirectoryReport[],
  isForced: boolean,
  settings: Settings,
): Promise<void> {
  const restored = new Set(reports.map(({ peerId }) => peerId))
  const stuck = reports.find(
    ({ voters }) =>
      voters.length > 0 && 2 * voters.filter(voter => !restored.has(voter)).length <= voters.length,
  )
  if (stuck !== undefined && !isForced) {
    throw usageError(
      `by the log in ${stuck.directory}, no majority of the voters is left to catch up with, so nobody could lead. ` +
        'Restore all peers from one backup and start them as they are. If the mesh has gained voters since the backup, add --yes',
    )
  }
  const directories = reports.map(({ directory }) => directory)
  for (const directory of directories) await noteRestored(directory)
  if (settings.json) printJson({ restored: directories })
  else for (const { name } of reports) print(`${name} may start now: it has no vote until it has caught up`)
}

/**
 * The directory with the best log: the latest last term, then the most entries, as in an election. One that lost its
 * log comes last, and a temporary peer is no choice.
 */
function bestOf(reports: readonly DirectoryReport[]): DirectoryReport | undefined {
  return reports
    .filter(({ temporary }) => temporary !== true)
    .toSorted(
      (a, b) => Number(a.forgot) - Number(b.forgot) || b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex,
    )[0]
}

function describe(reports: readonly DirectoryReport[]): string {
  const best = bestOf(reports)
  const overview = table(reports, [
    ['DIRECTORY', report => (report === best ? colors.green(`${report.directory} *`) : report.directory)],
    ['PEER', report => report.name],
    ['MESH', report => report.meshId],
    ['TERM', report => report.term],
    ['LAST ENTRY', report => `${report.lastIndex} (term ${report.lastTerm})`],
    ['COMMITTED', report => `≥ ${report.committedAtLeast}`],
    ['VOTERS', report => report.voters.length],
    ['', remarksOn],
  ])
  return `${overview}\n\n* has the longest log: what a majority acknowledged is most likely there`
}

function remarksOn({ pid, isDamaged, forgot, temporary }: DirectoryReport): string {
  return [
    ...(pid === undefined ? [] : [`runs (${pid})`]),
    ...(temporary === true ? ['temporary'] : []),
    ...(isDamaged ? [colors.red('damaged')] : []),
    ...(forgot ? [colors.yellow('lost its log before')] : []),
  ].join(', ')
}

async function confirm({ directory, name, voters, lastIndex, isDamaged }: DirectoryReport): Promise<void> {
  const { red, bold } = errorColors
  note(red(bold('This gives up what the lost peers alone had acknowledged, permanently.')))
  note(
    `The log of ${name} in ${directory}, up to entry ${lastIndex}${isDamaged ? ', where it is damaged' : ''}, becomes authoritative: files committed later are gone,`,
  )
  note(
    `and so is every partition without a replica on a peer that rejoins. Of its ${voters.length} voters, only`,
  )
  note('go on if a majority can never come back: if they can, start them instead. Copy the directory first.')
  if (!process.stdin.isTTY) throw usageError('there is no terminal to ask at: confirm with --yes')
  using terminal = createInterface({ input: process.stdin, output: process.stderr })
  const answer = await terminal.question(forTerminal(`Type the peer's name, ${bold(name)}, to go on: `))
  if (answer.trim() !== name)
    throw new ShoalError('CANCELLED', { what: 'the recovery' }, 'nothing was changed')
}

function usageError(reason: string): ShoalError<'CONFIG_INVALID'> {
  return new ShoalError('CONFIG_INVALID', { option: 'recover', reason }, reason)
}

function locked(directory: string, pid: number): ShoalError<'DATA_DIR_LOCKED'> {
  return new ShoalError(
    'DATA_DIR_LOCKED',
    { directory, pid },
    `${directory} is in use by process ${pid}: stop that peer first`,
  )
}
