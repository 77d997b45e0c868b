import { ApiError, send } from '../data/api-client.ts'
import type { LiveState } from '../data/connection.ts'
import { shorten } from '../model/format.ts'
import { openDialog } from '../parts/dialog.ts'
import { el, type Child } from '../parts/el.ts'
import { mayChange } from './view-props.ts'

/** Cancels a job, query or run after a confirmation. Readers who may not change the mesh get no button. */
export function cancelButton(
  { id, name, kind = 'job' }: { id: string; name: string; kind?: 'job' | 'run' },
  live: LiveState,
): Child {
  if (!mayChange(live)) return false
  const shown = shorten(name || id, 80)
  const effect =
    kind === 'run'
      ? 'with its jobs, and does not start again'
      : 'and the program that started it gets an error'
  const onClick = (): void =>
    void openDialog({
      title: `Cancel this ${kind}?`,
      text: [el('b', shown), ` stops, ${effect}.`],
      action: `Cancel ${kind}`,
      dismiss: 'Keep running',
      isDestructive: true,
      run: () => cancel(id),
    })
  return el('button.cancel', { 'aria-label': `Cancel ${shown}`, onClick }, 'Cancel')
}

async function cancel(id: string): Promise<void> {
  try {
    await send('POST', `/api/v1/jobs/${id.split('/').map(encodeURIComponent).join('/')}/cancel`)
  } catch (error) {
    // It has ended meanwhile, and the page shows how.
    if (!(error instanceof ApiError && error.code === 'JOB_UNKNOWN')) throw error
  }
}
