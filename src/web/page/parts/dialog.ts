import { render } from 'preact'
import { messageOf } from '../../../base/caught-value.ts'
import { el, type Child } from './el.ts'

export interface DialogOptions {
  title: string
  text?: Child
  field?: { label: string; value: string }
  /** The label of the button that confirms. A dialog without one only informs. */
  action?: string
  /** The label of the other button. @default Close */
  dismiss?: string
  isDestructive?: boolean
  /** Gets the field's text. The dialog shows what it throws, and stays open. */
  run?: (value: string) => Promise<unknown>
}

/**
 * Opens a confirmation dialog. It is mounted outside the view, so it outlives the row that opened it.
 * @returns whether the change was made; by then the dialog is closed, and the focus may be moved
 */
export async function openDialog(options: DialogOptions): Promise<boolean> {
  // Both clicks of a double click may have waited for the peer.
  if (document.querySelector('dialog[open]') !== null) return false
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const dialog = document.body.appendChild(document.createElement('dialog'))
  const state = { isRunning: false, isDone: false, failure: '' }
  const close = (): void => dialog.close()
  const draw = (): void => render(form(options, state, submit, close), dialog)
  const end = (): void => {
    if (state.isRunning || dialog.open || !dialog.isConnected) return
    removeEventListener('popstate', close)
    render(null, dialog)
    dialog.remove()
    if (document.activeElement === document.body)
      document.querySelector('main')?.focus({ preventScroll: true })
    resolve(state.isDone)
  }
  async function submit(): Promise<void> {
    if (state.isRunning) return
    state.isRunning = true
    state.failure = ''
    draw()
    try {
      await options.run?.(dialog.querySelector('input')?.value ?? '')
      state.isDone = true
      dialog.close()
    } catch (error) {
      state.failure = messageOf(error)
      // The user may have closed it meanwhile, but must still see the failure.
      if (!dialog.open) dialog.showModal()
    }
    state.isRunning = false
    draw()
    end()
  }
  dialog.setAttribute('aria-label', options.title)
  dialog.addEventListener('close', end)
  addEventListener('popstate', close)
  draw()
  dialog.showModal()
  dialog.querySelector('input')?.select()
  return await promise
}

/** Without a field, the focus starts on the button that changes nothing. */
function form(
  { title, text, field, action, dismiss = 'Close', isDestructive = false }: DialogOptions,
  { isRunning, failure }: { isRunning: boolean; failure: string },
  submit: () => Promise<void>,
  close: () => void,
): Child {
  const onSubmit = (event: Event): void => {
    event.preventDefault()
    void submit()
  }
  return el(
    'form',
    { onSubmit },
    el('h2', title),
    text !== undefined && el('p', text),
    field !== undefined &&
      el(
        'label',
        field.label,
        el('input', { type: 'text', defaultValue: field.value, required: true, spellcheck: false }),
      ),
    failure !== '' && el('p.note.bad', { role: 'alert' }, failure),
    el(
      'div.actions',
      // A request that has been sent cannot be cancelled.
      el('button.far', { type: 'button', onClick: close }, isRunning ? 'Close' : dismiss),
      action !== undefined &&
        el('button', { class: isDestructive ? 'danger' : 'primary', 'aria-disabled': isRunning }, action),
    ),
  )
}
