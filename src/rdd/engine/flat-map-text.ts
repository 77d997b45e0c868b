import { chunked } from './chunked-iterable.ts'
import type { LoopSpec, SinkCode } from './loop-spec.ts'
import { LineWords } from './tables/line-words.ts'
import { WordScanner } from './tables/word-scanner.ts'

/**
 * The text of `flatMap` in a generated loop. Step n takes its element from the variable `xn`. Tokenisers and lists of pairs have ways
 * that make no array; any element that these cannot take goes to the function, whose errors name the user's own line.
 */

export type Needs = Required<Pick<SinkCode, 'parts' | 'define' | 'open'>>

/** Gives the text of all that follows a step. @param closer Runs when the sink ends the loop early. */
type Inside = (closer: string) => string

/** What a loop must have for the texts of its `flatMap` steps. */
export function flatMapNeeds(spec: LoopSpec): Needs {
  const needs: Needs = { parts: { chunked }, define: '', open: '' }
  const tokeniser = spec.steps[scannedStep(spec)]?.tokeniser
  const pairList = spec.steps[listedStep(spec)]?.pairList
  if (tokeniser !== undefined) {
    needs.parts['scanner'] = new WordScanner(tokeniser)
    needs.define += `const textOf=${tokeniser.textSource};`
  }
  if (tokeniser?.change !== undefined && scansLines(spec)) {
    needs.parts['lineWords'] = new LineWords(tokeniser, tokeniser.change)
    needs.open += 'lineWords.begin(t,p);'
  }
  if (pairList !== undefined) {
    needs.define += `const pairsOf=${pairList.source};`
    needs.open += 'const firsts=[],seconds=[];'
  }
  return needs
}

export function flatMapText(spec: LoopSpec, at: number, inside: Inside): string {
  if (at === scannedStep(spec)) return wordsText(spec, at, inside)
  return at === listedStep(spec) ? pairsText(spec, at, inside) : plainText(at, inside)
}

/** Finds the step whose work a scanner does; -1 when there is none. */
export function scannedStep({ steps, sink }: LoopSpec): number {
  return sink.wordBody === undefined ? -1 : steps.findLastIndex(({ tokeniser }) => tokeniser !== undefined)
}

/** Finds the step whose pairs are never put into a list; -1 when there is none. */
function listedStep({ steps }: LoopSpec): number {
  return steps.findLastIndex(({ pairList }) => pairList !== undefined)
}

/** Whether the scanned step cuts the lines of a file as they are. */
function scansLines(spec: LoopSpec): boolean {
  return (
    spec.source.kind === 'lines' && scannedStep(spec) === 0 && spec.steps[0]?.tokeniser?.change !== undefined
  )
}

function plainText(at: number, inside: Inside): string {
  const [list, more, j] = [`l${at}`, `m${at}`, `j${at}`]
  return (
    `let ${list}=f${at}(x${at}),${more}=null;` +
    `if(!Array.isArray(${list})){${more}=chunked(${list});${list}=${more}.next();}` +
    `do{for(let ${j}=0;${j}<${list}.length;${j}++){const x${at + 1}=${list}[${j}];` +
    inside(`if(${more}!==null)${more}.close();`) +
    `}}while(${more}!==null&&(${list}=${more}.next()).length>0);`
  )
}

function wordsText(spec: LoopSpec, at: number, inside: Inside): string {
  const scan = `let cut;try{cut=textOf(x${at})}catch{}words=scanner.scan(cut,table);if(words<0)words=scanner.take(f${at}(x${at}));`
  const cut = scansLines(spec)
    ? `let words=lineWords.next(s,table),cutter=lineWords,word=lineWords.first;if(words<0){${scan}cutter=scanner;word=0;}`
    : `let words,cutter=scanner,word=0;${scan}`
  // Reading the table's key is a wait for memory. Where nobody looks at the word, any text can stand for it.
  const [next, ...others] = spec.steps.slice(at + 1)
  const known =
    next === undefined || (others.length === 0 && next.onlyKeys?.() === true) ? `''` : 'keys[place]'
  return (
    `${cut}const places=cutter.places,keys=table.keys;for(const last=word+words;word<last;word++){` +
    `const place=places[word],x${at + 1}=place>=0?${known}:cutter.word(word);${inside('')}}`
  )
}

function pairsText(spec: LoopSpec, at: number, inside: Inside): string {
  const pairBody = at === spec.steps.length - 1 ? spec.sink.pairBody : undefined
  const each =
    pairBody === undefined || scannedStep(spec) >= 0
      ? `const x${at + 1}=[firsts[pair],seconds[pair]];${inside('')}`
      : `const k=firsts[pair],v=seconds[pair];${pairBody}`
  return (
    `let pairs=-1;try{pairs=pairsOf(firsts,seconds,x${at})}catch{}` +
    `if(pairs<0){${plainText(at, inside)}}else for(let pair=0;pair<pairs;pair++){${each}}`
  )
}
