import { dirname } from 'node:path'
import { toWire, type ShoalError } from '../../../base/errors.ts'
import { MeshDirectory, type PeerStatus } from '../../../node/control.ts'
import type { Settings } from '../../settings.ts'
import { EXIT_FAILED } from '../../terminal/error-report.ts'
import { quoted } from '../../terminal/shell-quote.ts'
import { colors, note, print, printJson } from '../../terminal/terminal.ts'
import { counted, humanMs } from '../../../base/units.ts'
import { memberTable } from '../mesh-status.ts'

/** A peer that could not be started, and why. */
export interface FailedPeer {
  name: string
  error: ShoalError
}

interface Report {
  directory: MeshDirectory
  names: readonly string[]
  /** Those among the names and the failures that are temporary. */
  temporary: readonly string[]
  missing: readonly string[]
  failures: readonly FailedPeer[]
  mayInvite: boolean
  status: PeerStatus | undefined
  tookMs: number
  page: string | undefined
  settings: Settings
}

/** Commands look for their mesh from the current folder. Where they would miss this one, the next steps begin with a `cd`. */
export function changeFolder(directory: MeshDirectory): string {
  if (MeshDirectory.find()?.path === directory.path) return ''
  const folder = dirname(directory.path)
  return `\n${colors.cyan(`cd ${/^[\w./-]+$/.test(folder) ? folder : quoted(folder)}`)}`
}

/** Prints what `shoal up` has done, and the next steps. */
export function report({
  directory,
  page,
  names,
  temporary,
  missing,
  failures,
  mayInvite,
  status,
  tookMs,
  settings,
}: Report): void {
  const countPermanent = (all: readonly string[]): number =>
    all.filter(name => !temporary.includes(name)).length
  const wanted = countPermanent([...names, ...failures.map(({ name }) => name)])
  for (const { name, error } of failures) {
    process.exitCode = EXIT_FAILED
    note(`error ${error.code}: ${error.message}`)
    const remove = `remove ${directory.dataDirectory(name)}`
    const steps = temporary.includes(name)
      ? `${remove}, \`shoal up --temporary ${temporary.length}\``
      : `\`shoal forget ${name}\`, ${remove}, \`shoal up --peers ${wanted}\``
    note(
      `The others continue without ${name}. \`shoal start ${name}\` tries again. To have a new peer in its place: ${steps}.\n`,
    )
  }
  if (settings.json) {
    const failed = failures.map(({ name, error }) => ({ name, error: toWire(error) }))
    printJson({
      directory: directory.path,
      started: missing,
      ...(failed.length > 0 && { failed }),
      ...status,
    })
    return
  }
  if (status === undefined) {
    print(
      `${counted(names.length, 'peer')} started: ${names.join(', ')}. \`shoal status\` shows when they agree.`,
    )
    return
  }
  const leader = status.members.find(({ role }) => role === 'leader')?.name ?? '?'
  const done = missing.length === 0 ? 'ran already' : `in ${humanMs(tookMs)}`
  const agreeing = names.length === 1 ? '1 peer is ready' : `${names.length} peers agree`
  print(`${agreeing} (${done}); ${leader} leads, term ${status.term}.\n`)
  print(memberTable(status))
  const { cyan } = colors
  const browse =
    page === undefined ? '' : `\n${cyan('shoal open')}                    open the web UI, at ${page}`
  const invite = mayInvite ? `\n${cyan('shoal invite')}                  add another machine` : ''
  print(`${changeFolder(directory)}${invite}
${cyan('shoal fs put FILE /file.txt')}   store a file, with ${counted(Math.min(3, countPermanent(names)), 'replica')}
${cyan('shoal repl')}                    compute on it
${cyan('shoal status')}                  see the mesh${browse}
${cyan('shoal down')}                    stop it; the data stays in ${directory.path}`)
}
