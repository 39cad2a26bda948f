# Selects the rules that work in the cluster of ./run.sh --nodes N. The input is the output of `dunlin show-config`.
# If some rules cannot work, it names them on standard error, and prints the others as a YAML list.
# The variables rocketmq and postgresql are 1 if the cluster will have that server.

/^rocketmq\.(endpoint|name_servers\.0): "[^"]/ { rocketmq = 1 }

# For example:  rules.0.topics.1: "alarms/#"    # dunlin.yaml:12
/^rules\./ && !/# default$/ {
  split($1, path, /[.:]/)
  rule = path[2]
  key = path[3]
  count = rule + 1
  value = match($0, /"([^"\\]|\\.)*"/) ? substr($0, RSTART, RLENGTH) : $2
  values[rule, key] = value
  if (path[4] == "") {
    yaml[rule] = yaml[rule] ", " key ": " value
  } else if (path[4] == 0) {
    yaml[rule] = yaml[rule] ", " key ": [" value "]"
  } else {
    sub(/]$/, "", yaml[rule])
    yaml[rule] = yaml[rule] ", " value "]"
  }
}

function omit(rule, reason) {
  print "Omitted the rule " values[rule, "id"] ": " reason > "/dev/stderr"
  omitted = 1
}

END {
  for (rule = 0; rule < count; ++rule) {
    if (!rocketmq && values[rule, "connector"] !~ /[^"]/)
      omit(rule, "a cluster cannot use the embedded queue. Add --rocketmq4 or --rocketmq, or give the rule a connector.")
    else if (!postgresql && values[rule, "commands"] == "true")
      omit(rule, "commands in a cluster need --postgresql.")
    else
      kept = kept ", {" substr(yaml[rule], 3) "}"
  }
  if (omitted) print "[" substr(kept, 3) "]"
}
