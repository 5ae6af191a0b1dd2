<?xml version="1.0" encoding="UTF-8"?>
<!-- Copies the jars of each module into a folder of its name. run.sh sets the properties. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rasputin.tests</groupId>
  <artifactId>jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <modules>
    <module>oldest.xml</module>
    <module>newest.xml</module>
    <module>gson.xml</module>
    <module>junit.xml</module>
    <module>checkstyle.xml</module>
    <module>etcd.xml</module>
  </modules>
  <build>
    <directory>${jars}/${project.artifactId}.target</directory>
    <plugins>
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <version>3.2.0</version>
        <executions>
          <execution>
            <phase>validate</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target>
                <delete dir="${jars}/${project.artifactId}"/>
                <copy todir="${jars}/${project.artifactId}" flatten="true">
                  <restrict>
                    <path refid="maven.runtime.classpath"/>
                    <name name="*.jar"/>
                  </restrict>
                </copy>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
