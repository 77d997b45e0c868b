import { loadModel } from './model.ts'

await loadModel({ download: true })
console.log('the model is in models/')
