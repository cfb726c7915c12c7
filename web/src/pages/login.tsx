// The login form.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { type Fault, logIn } from '../api'
import { Text } from '../confirm'
import { Logo } from '../icons'

export function Login({ onCancel }: { onCancel?: () => void }) {
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const [isBusy, setBusy] = useState(false)
  const [problem, setProblem] = useState('')
  const submit = async (event: Event) => {
    event.preventDefault()
    setBusy(true)
    setProblem('')
    try {
      await logIn(user, password)
    } catch (error) {
      const { status, message } = error as Fault
      setProblem(status === 401 ? 'The user name or the password is incorrect.' : message)
      setBusy(false)
    }
  }
  return (
    <main class="login">
      <form class="publish" onSubmit={submit}>
        <div>
          <h1 class="brand">
            <Logo />
            Log in to Leat
          </h1>
          <p class="quiet">Use the name and password of a Kafka or NATS user of {location.host}.</p>
        </div>
        <Text label="User name" value={user} onInput={setUser} fill="username" isFirst />
        <Text label="Password" value={password} onInput={setPassword} fill="current-password" />
        {problem && (
          <p class="bad" role="alert">
            {problem}
          </p>
        )}
        <div class="act">
          <button class="btn main" disabled={isBusy}>
            Log in
          </button>
          {onCancel && (
            <button type="button" class="btn" onClick={onCancel}>
              Cancel
            </button>
          )}
        </div>
      </form>
    </main>
  )
}
