// Dialogs for changes. An irreversible change can require typing the name of its target.
// SPDX-License-Identifier: Apache-2.0
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { Fault } from './api'
import { Dialog } from './parts'

type FormProps = {
  title: string
  /** The button label, which repeats the title's verb. */
  verb: string
  isBad?: boolean
  /** Whether the button is enabled. */
  isReady?: boolean
  children: ComponentChildren
  run: () => Promise<void>
  onClose: () => void
}

export function Form({ title, verb, isBad, isReady = true, children, run, onClose }: FormProps) {
  const [isBusy, setBusy] = useState(false)
  const [fault, setFault] = useState<Fault | null>(null)
  const go = async (event: Event) => {
    event.preventDefault()
    if (isBusy || !isReady) return
    setBusy(true)
    setFault(null)
    try {
      await run()
      onClose()
    } catch (error) {
      setFault(error as Fault)
      setBusy(false)
    }
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <form class="publish" onSubmit={go}>
        {children}
        {fault && (
          <p class="bad" role="alert">
            {fault.message}
          </p>
        )}
        <div class="act">
          <button type="button" class="btn" onClick={onClose}>
            Cancel
          </button>
          <button class={`btn ${isBad ? 'danger' : 'main'}`} disabled={isBusy || !isReady}>
            {verb}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

type TextProps = {
  label: string
  value: string
  onInput: (value: string) => void
  /** If set, the input is a number with this minimum. */
  min?: number
  max?: number
  isFirst?: boolean
}
/** A required input field. */
export const Text = ({ label, value, onInput, min, max, isFirst }: TextProps) => (
  <label>
    {label}
    <input
      class="input full"
      required
      autofocus={isFirst}
      type={min === undefined ? 'text' : 'number'}
      list={undefined}
      min={min}
      max={max}
      autocomplete="off"
      spellcheck={false}
      value={value}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  </label>
)

type ConfirmProps = Omit<FormProps, 'isReady'> & {
  /** The name that the user must type to confirm. */
  name?: string
}
export function Confirm({ name, children, ...rest }: ConfirmProps) {
  const [typed, setTyped] = useState('')
  return (
    <Form {...rest} isReady={name === undefined || typed === name}>
      <p>{children}</p>
      {name !== undefined && (
        <Text label={`Type ${name} to confirm`} value={typed} onInput={setTyped} isFirst />
      )}
    </Form>
  )
}
