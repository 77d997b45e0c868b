import { invite } from '../../node/invitations.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { interruptible } from '../terminal/interrupt.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

/** `shoal invite`. Only the line to run goes to standard output, so that `ssh HOST "$(shoal invite)"` works. */
export async function printInvitation(
  { address: addresses, temporary }: { address?: string[]; temporary?: boolean },
  settings: Settings,
): Promise<void> {
  const invited = await interruptible(signal =>
    invite({ ...connectOptions(settings), ...(addresses && { addresses }), signal }),
  )
  if (settings.json) return printJson(invited)
  note(`Run this on the new machine. It must reach ${invited.peer} at ${invited.addresses.join(' or ')}.\n`)
  print(`shoal join ${invited.code}${temporary === true ? ' --temporary' : ''}`)
  note('\nThe code works once, for an hour. Keep it secret: whoever uses it can run code on all peers.')
}
