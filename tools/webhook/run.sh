# For ./run.sh --webhook, which sources this file.
# shellcheck shell=bash

webhook_pid=''

start_webhook() {
  local port=${WEBHOOK_PORT:-8079}
  if port_open "$port"; then
    say "Port $port, which the webhook receiver needs, is taken by $(port_owner "$port"): stop that, or WEBHOOK_PORT=18079 ./run.sh --webhook"
    return 1
  fi
  # In a session of its own, so that it outlasts Ctrl-C and the nodes can still deliver to it.
  setsid python3 tools/webhook/receiver.py "$port" 9>&- &
  webhook_pid=$!
  trap stop_webhook EXIT
  until port_open "$port"; do
    kill -0 "$webhook_pid" 2>/dev/null || { say "The webhook receiver did not start."; return 1; }
    sleep 0.1
  done
  add_entry connectors name name=webhook "webhook.url=http://127.0.0.1:$port/"
  add_entry rules id id=to_webhook type=outbound connector=webhook 'topics.0=alarms/#'
}

stop_webhook() {
  [ -z "$webhook_pid" ] || kill "$webhook_pid" 2>/dev/null
  webhook_pid=''
}

webhook_hints() { # the options of Mosquitto's clients
  cat <<H
  device to a webhook: the rule "to_webhook" posts alarms/#, and this terminal shows the request
    mosquitto_pub $1 -t alarms/door -q 1 -m open
H
}
