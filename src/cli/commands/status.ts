import { Command, type Command as CommandType } from 'commander'
import { numberFrom, settingsOf, shared } from '../settings.ts'
import type { StatusOptions } from '../mesh/mesh-status.ts'

export function statusCommand(): CommandType {
  const command = new Command('status')
    .description(
      'Show who is in the mesh and how they are, who leads it, how safe its files are, and what is wrong.',
    )
    .option(
      '--watch [seconds]',
      'look again and again until Ctrl-C (default: every 2 s)',
      numberFrom('--watch', 0.1, 86_400),
    )
    .option(
      '--check',
      'say only what is wrong, for monitors; exit code 0: well, 3: degraded, 4: critical, 1: no peer answers',
    )
  return shared(
    command,
    'shoal status',
    'shoal status --check',
    'shoal status --watch',
    'shoal status --peer p2 --json',
  ).action(async ({ check, ...options }: StatusOptions & { check?: true }, self: CommandType) => {
    if (check === true) {
      const { showCheck } = await import('../mesh/mesh-check.ts')
      await showCheck(settingsOf(self))
      return
    }
    const { showStatus } = await import('../mesh/mesh-status.ts')
    await showStatus(options, settingsOf(self))
  })
}
