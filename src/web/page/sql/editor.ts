import {
  acceptCompletion,
  autocompletion,
  ifNotIn,
  moveCompletionSelection,
  selectedCompletion,
  type CompletionSource,
} from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { keywordCompletionSource, SQLDialect } from '@codemirror/lang-sql'
import { bracketMatching } from '@codemirror/language'
import { StateEffect, StateField } from '@codemirror/state'
import {
  Decoration,
  EditorView,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  placeholder,
  type DecorationSet,
} from '@codemirror/view'
import type { ListedTable } from '../../../queries/stored-tables.ts'
import { faultRange, insertion, RESERVED, suggestions } from '../model/sql-text.ts'
import { EDITOR_THEME } from './editor-theme.ts'

const DIALECT = SQLDialect.define({
  keywords: `${RESERVED.join(' ')} alter between copy delete drop exclude exists explain filter if insert interval matched merge optimize over partition partitioned recursive replace restore set tables truncate update vacuum values view`,
  types:
    'bigint blob boolean date decimal double float hugeint int integer json smallint struct text time timestamp timestamptz tinyint uuid varchar',
  doubleDollarQuotedStrings: true,
  operatorChars: '+-*/<>=~!@%^&|',
  specialVar: '?',
})

const FAULT = Decoration.mark({ class: 'cm-fault' })
const setFault = StateEffect.define<DecorationSet>()
const faults = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (marks, { docChanged, effects }) =>
    effects.find(effect => effect.is(setFault))?.value ?? (docChanged ? Decoration.none : marks),
  provide: field => EditorView.decorations.from(field),
})

/** Accepts the chosen completion, or else the first. */
function complete(view: EditorView): boolean {
  if (selectedCompletion(view.state) === null) moveCompletionSelection(true)(view)
  return acceptCompletion(view)
}

export interface EditorHost {
  tables(): readonly ListedTable[]
  onRun(): void
  onChange(): void
}

/** CodeMirror, in an element that outlives the view, as do its text and undo history. */
export class Editor {
  readonly element = document.createElement('div')
  readonly #view: EditorView

  constructor(text: string, host: EditorHost) {
    const run = (): boolean => {
      host.onRun()
      return true
    }
    const names: CompletionSource = context => {
      const { from } = context.matchBefore(/"?[\p{L}\p{N}_]*/u) ?? { from: context.pos }
      const script = context.state.doc.toString()
      if (from === context.pos && !context.explicit && script[from - 1] !== '.') return null
      const options = suggestions(script, from, host.tables())
      if (script[from] !== '"') return { from, options, validFor: /^[\p{L}\p{N}_]+$/u }
      // After an odd number of quotes this one closes a name.
      if (script.slice(0, from).split('"').length % 2 === 0) return null
      return {
        from,
        options: options.map(each => ({ ...each, label: `"${each.label}`, displayLabel: each.label })),
      }
    }
    // In a shadow root CodeMirror adopts style sheets. Elsewhere it adds a <style>, which the page's policy forbids.
    const root = this.element.attachShadow({ mode: 'open' })
    this.#view = new EditorView({
      root,
      parent: root,
      doc: text,
      extensions: [
        keymap.of([
          { key: 'Mod-Enter', run },
          { key: 'Ctrl-Enter', run },
          // Without a completion, Tab leaves the editor.
          { key: 'Tab', run: complete },
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        DIALECT.language,
        autocompletion({
          icons: false,
          // Enter begins a line, unless the user has chosen a completion with the arrow keys.
          selectOnOpen: false,
          override: [
            ifNotIn(['String', 'LineComment', 'BlockComment', 'Number'], names),
            keywordCompletionSource(DIALECT),
          ],
        }),
        history(),
        lineNumbers(),
        bracketMatching(),
        highlightSpecialChars(),
        placeholder("select * from '/path/to/file.csv' limit 100"),
        faults,
        EDITOR_THEME,
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ 'aria-label': 'SQL', tabindex: '0' }),
        EditorView.updateListener.of(({ docChanged }) => docChanged && host.onChange()),
      ],
    })
  }

  get text(): string {
    return this.#view.state.doc.toString()
  }

  set text(insert: string) {
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert } })
  }

  /**
   * What Run runs: the selection, or everything if that is blank. Empty lines precede a selection, so that errors name the
   * editor's lines.
   */
  get chosen(): { sql: string; offset: number } {
    const { state } = this.#view
    const { from, to } = state.selection.main
    const selected = state.sliceDoc(from, to)
    if (selected.trim() === '') return { sql: this.text, offset: 0 }
    const above = state.doc.lineAt(from).number - 1
    return { sql: '\n'.repeat(above) + selected, offset: from - above }
  }

  insert(text: string, isColumn: boolean): void {
    const { state } = this.#view
    const { from, to } = state.selection.main
    const separated = insertion(state.sliceDoc(0, from), text, state.sliceDoc(to), isColumn)
    this.#view.dispatch(state.replaceSelection(separated), { scrollIntoView: true })
    this.focus()
  }

  focus(): void {
    this.#view.focus()
  }

  /** Underlines the token at a position, and moves the cursor there. Without a position it clears the mark. */
  markFault(position?: number): void {
    const range = position === undefined ? undefined : faultRange(this.text, position)
    if (range === undefined) return this.#view.dispatch({ effects: setFault.of(Decoration.none) })
    const marks = Decoration.set(FAULT.range(range.from, range.to))
    // A selection stays, or the next Run would run the whole text.
    const cursor = this.#view.state.selection.main.empty && { selection: { anchor: range.from } }
    this.#view.dispatch({ ...cursor, effects: [setFault.of(marks), EditorView.scrollIntoView(range.from)] })
  }
}
