import { writeSync } from 'node:fs'
import { resolve } from 'node:path'
import { pino, type Logger } from 'pino'
import { forTerminal } from '../terminal/own-colors.ts'
import { LogFile } from './log-file.ts'
import { readableLine } from './log-line.ts'

export interface PeerLog {
  logger: Logger
  /** Undefined where the log goes to standard error. */
  file: LogFile | undefined
}

/** Opens a peer's log: JSON lines in a file or on stderr, pretty-printed on a terminal. */
export function openPeerLog(peer: string, file: string | undefined, bytesMax: number | undefined): PeerLog {
  // A full disk or a closed pipe behind stdout or stderr must not crash the peer.
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners('error').on('error', () => {})
  const options = { level: process.env['SHOAL_LOG'] ?? 'info', base: { peer } }
  if (file !== undefined) {
    const log = new LogFile({ path: resolve(file), bytesMax })
    return { logger: pino(options, log), file: log }
  }
  const isTerminal = process.stderr.isTTY === true
  const write = (line: string): void =>
    toStandardError(isTerminal ? `${forTerminal(readableLine(line.trimEnd()))}\n` : line)
  return { logger: pino(options, { write }), file: undefined }
}

function toStandardError(text: string): void {
  try {
    writeSync(2, text)
  } catch {
    // The reader is gone or too slow; drop the line.
  }
}
